import js from "@eslint/js";
import { defineConfig, globalIgnores } from "eslint/config";
import globals from "globals";

const MARKUP = ["innerHTML", "outerHTML", "insertAdjacentHTML"];

export default defineConfig(globalIgnores(["target"]), {
  files: ["src/**/*.js"],
  extends: [js.configs.recommended],
  languageOptions: { globals: globals.browser },
  rules: {
    eqeqeq: "error",
    "prefer-const": "error",
    // Values are classified by their control characters.
    "no-control-regex": "off",
    "no-restricted-properties": ["error", ...MARKUP.map((property) => ({ property, message: "Render text." }))],
  },
});
