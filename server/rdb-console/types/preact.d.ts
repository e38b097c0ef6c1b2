// The node serves htm's standalone build, which contains Preact 10, as preact.js.
import type { VNode } from "preact";

export { render } from "preact";
export * from "preact/hooks";
export function html(strings: TemplateStringsArray, ...values: unknown[]): VNode;
