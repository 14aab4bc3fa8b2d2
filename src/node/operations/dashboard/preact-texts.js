/**
 * Preact's modules, as text. The package has an alias, because Bun's bundler cannot take one file both as text and as
 * code, and the application may import Preact too. This is JavaScript, because TypeScript would load
 * Preact's types, and with them those of the DOM.
 */
import core from "vouch-preact" with { type: "text" };
import hooks from "vouch-preact/hooks" with { type: "text" };

export const PREACT_TEXTS = { preact: core, "preact/hooks": hooks };
