// .ci/types runs ESLint in the root of the repository, so the patterns are relative to that.
import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["clients/node/cjs"] }, // generated
  js.configs.recommended,
  { languageOptions: { ecmaVersion: 2025, globals: globals.nodeBuiltin } },
  { files: ["docs/examples/websocket.js"], languageOptions: { globals: globals.browser } },
];
