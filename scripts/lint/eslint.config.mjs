import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { files: ["src/**"], languageOptions: { globals: globals.browser } },
  { files: ["docs/**", "scripts/**", "test/**"], languageOptions: { globals: globals.node } },
];
