// The keys and fields that scripts name are declared when their modules load. The build resolves them once, but tests
// read the scripts from src/, so a file would otherwise depend on the modules that earlier files have loaded.
require('../../src/app/catalog.ts');
