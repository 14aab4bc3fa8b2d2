/** Lets `await using` close something that has only a `close`, as in `await using admin = closing(log.admin())`. */
export function closing<Opened extends { close(): Promise<void> }>(opened: Opened): Opened & AsyncDisposable {
  return Object.assign(opened, { [Symbol.asyncDispose]: () => opened.close() });
}
