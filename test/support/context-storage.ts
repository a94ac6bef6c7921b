// Before Node 24, a storage that has been entered slows every promise of the process. environment.cjs disables it after
// each file.
import { contextStorage } from '../../src/base/async/context-variable.js';

Object.assign(globalThis, { musterContextStorage: contextStorage });
