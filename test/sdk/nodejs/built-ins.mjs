/** Prints the names of the members of the language's classes in this runtime, as JSON. */
const CLASSES = [
  Array,
  ArrayBuffer,
  Error,
  Iterator,
  JSON,
  Map,
  Math,
  Object,
  Promise,
  RegExp,
  Set,
  String,
  Uint8Array,
];

console.log(
  JSON.stringify(CLASSES.flatMap((each) => [each, each.prototype ?? {}].flatMap(Object.getOwnPropertyNames))),
);
