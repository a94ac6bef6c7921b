// Each test file loads its own copy of the storage, which would slow every promise of the worker's later files.
// environment.cjs disables it after the file.
import { contextStorage } from '../../src/base/async/context-variable.js';

Object.assign(globalThis, { musterContextStorage: contextStorage });
