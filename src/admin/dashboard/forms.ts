/** Helpers for the dashboard's forms. */

/** For an input that takes a task id, which a browser must not complete or correct. */
export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

/** For `onSubmit`: the page handles the form, and the browser sends nothing. */
export function submitTo(handle: (form: FormData) => unknown): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    handle(new FormData(event.currentTarget as HTMLFormElement));
  };
}

/**
 * For a form that acts. A node can answer between the two clicks of a double click, and a dialog can open between them.
 * The second click would then act anew, or answer a question that nobody has read. So would an Enter that is held down.
 */
export const IGNORES_REPEATS = {
  onClickCapture(event: MouseEvent): void {
    if (event.detail < 2) return;
    event.preventDefault();
    event.stopPropagation();
  },
  onKeyDownCapture(event: KeyboardEvent): void {
    if (event.repeat && event.key === "Enter" && !(event.target instanceof HTMLTextAreaElement)) event.preventDefault();
  },
} as const;

export function readField(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === "string" ? value.trim() : "";
}
