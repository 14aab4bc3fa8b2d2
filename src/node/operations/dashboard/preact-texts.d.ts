/** The source text of Preact's modules, by module name. `preact-texts.js` explains why that file is JavaScript. */

export const PREACT_TEXTS: Readonly<Record<string, string>>;
