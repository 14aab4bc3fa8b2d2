/** The task modules inside this program. `vouch build` replaces this file with one that imports the user's. */

export interface BuiltInModule {
  /** As it was given to `vouch build`. */
  readonly name: string;
  readonly load: () => Promise<object>;
}

/** Returns null unless `vouch build` has made this program. A node for `--post` has an empty list. */
export function builtInModules(): readonly BuiltInModule[] | null {
  return null;
}
