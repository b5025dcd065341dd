// Where the registry lies in the HTTP door: all that the door knows of it before it is used.

export const registryPath = "/compat/registry";
