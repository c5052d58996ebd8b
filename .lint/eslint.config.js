// The rules for the pages' JavaScript. Run ESLint from the repository's root: see the script "lint" in package.json.
import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["**/node_modules/", "**/dist/"] },
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: { eqeqeq: "error", "no-var": "error", "prefer-const": ["error", { destructuring: "all" }] },
  },
  { files: ["examples/notes/page/*.js"], languageOptions: { globals: { Quill: "readonly" } } },
];
