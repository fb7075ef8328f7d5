// The rules that ESLint recommends, for all JavaScript of the repository: make lint
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { linterOptions: { reportUnusedDisableDirectives: 'error' } },
  { files: ['**/*.mjs'], languageOptions: { globals: globals.node } },
  { files: ['**/*.jsx'], languageOptions: { globals: globals.browser, parserOptions: { ecmaFeatures: { jsx: true } } } },
  { files: ['sdk/browser/test/frameworks/**/*.{js,jsx}'], languageOptions: { globals: { ...globals.browser, Buffer: 'readonly' } } },
  { files: ['sdk/frameworks/node/**/*.js'], languageOptions: { globals: globals.node, parserOptions: { ecmaFeatures: { jsx: true } } } },
  // njs, the JavaScript of nginx, has no catch without a name.
  { files: ['**/nginx.js'], languageOptions: { globals: { Buffer: 'readonly' } }, rules: { 'no-unused-vars': ['error', { caughtErrors: 'none' }] } },
];
