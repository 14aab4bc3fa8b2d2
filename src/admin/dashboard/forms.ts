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

/** For a submit button. A node can answer between the two clicks of a double click, so the second would act anew. */
export function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}

export function readField(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === "string" ? value.trim() : "";
}
