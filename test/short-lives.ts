// Preloaded by `npm test`: processes that tests start live for seconds, and optimizing their code at the usual 1,000 costs a tenth
// of their CPU. This process, whose simulations gain by it, has read its settings already.

import process from "node:process";

process.env["BUN_JSC_thresholdForOptimizeAfterWarmUp"] ??= "10000";
process.env["BUN_JSC_thresholdForOptimizeAfterLongWarmUp"] ??= "10000";
