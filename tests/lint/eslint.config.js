// For all new scripts. The suites console and examples add stricter rules and the type checker for the scripts that we ship.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import tseslint from "typescript-eslint";

export default defineConfig(
  js.configs.recommended,
  { ignores: ["broker/**"], languageOptions: { globals: globals.node } },
  { files: ["broker/**/*.js"], languageOptions: { globals: globals.browser } },
  { files: ["**/*.ts"], extends: [tseslint.configs.recommended] },
);
