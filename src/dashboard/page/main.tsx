import { render } from "preact";
import "./styles/theme.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/tables.css";
import "./styles/screens.css";
import "./styles/stack.css";
import "./styles/history.css";
import "./styles/dialog.css";
import { App } from "./app.js";
import { followLinks } from "./route.js";
import { applyTheme, storedTheme } from "./theme.js";

applyTheme(storedTheme());
followLinks();
render(<App />, document.body);
