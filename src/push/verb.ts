// The one call between nodes that push has: "what do you remember of this subscription?" Since level 3.

export const pushVerb = "push-report";
