import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  // The scripts of a page share one scope. A new one names what it uses and offers in `global` and `exported` comments.
  { files: ["**/*.js"], languageOptions: { sourceType: "script", globals: globals.browser } },
  // Browser tests run in node, and pass functions to the page.
  { files: ["**/*.mjs"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
