// The node serves uPlot as uplot.js.
export { default } from "uplot";
