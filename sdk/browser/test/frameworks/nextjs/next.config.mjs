const removeConsole = Boolean(process.env.REMOVE_CONSOLE);

export default { distDir: removeConsole ? ".next-no-console" : ".next", compiler: { removeConsole } };
