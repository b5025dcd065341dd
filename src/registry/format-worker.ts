// The Worker in which schemas are parsed, printed and compared.

import { serveVerbs } from "../journal/worker-port.ts";
import { FormatVerbs } from "./format-verbs.ts";

serveVerbs(() => new FormatVerbs());
