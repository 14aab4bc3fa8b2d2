/** What the page keeps in the browser. If the browser forbids storage, a value lasts until the page is loaded again. */

export interface Stored {
  get(): string;
  set(value: string): void;
}

function stored(storage: () => Storage, key: string): Stored {
  let unstored = "";
  return {
    get(): string {
      try {
        return storage().getItem(key) ?? unstored;
      } catch {
        return unstored;
      }
    },
    set(value: string): void {
      try {
        storage().setItem(key, value);
      } catch {
        unstored = value;
      }
    },
  };
}

/** The admin token is in session storage, so it is forgotten when the tab is closed. */
export const storedToken: Stored = stored(() => sessionStorage, "vouch-token");
export const storedName: Stored = stored(() => localStorage, "vouch-name");
