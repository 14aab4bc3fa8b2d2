/**
 * The entry point of the dashboard, which runs in the browser. After a change in this folder, run `npm run generate`.
 */
import { render } from "preact";
import { App } from "./app.tsx";

render(<App />, document.body);
