// The Worker in which schemas are parsed, printed and compared.

import { serveVerbs } from "../journal/worker-port.ts";
import { FormatVerbs } from "./format-verbs.ts";
import { stoppable } from "./stoppable.ts";

serveVerbs((jobMsMax: number) => stoppable(new FormatVerbs(), jobMsMax));
