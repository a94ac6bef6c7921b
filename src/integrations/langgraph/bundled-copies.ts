// Gives a meter to the models of a copy of @langchain/core that is bundled into other code, whose classes model-hooks.ts
// cannot reach.
//
// All copies share one AsyncLocalStorage, whose context variables list the callbacks to add to every run. Each copy has its
// own symbol for that list, so a proxy answers to the symbol's description.

import { AsyncLocalStorage } from 'node:async_hooks';
import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { currentWork, type RunningWork } from '../../core/context/running-work.js';
import { isHooked } from './model-hooks.js';

type FindMeter = (work: RunningWork | undefined) => BaseCallbackHandler | undefined;
type Variables = Record<PropertyKey, unknown>;

const VARIABLES = Symbol.for('lc:context_variables');
const HOOKS = 'lc:configure_hooks';
const METER = Symbol('meter');

/** `findMeter` throws if the work must not call a model. */
export function meterBundledCopies(findMeter: FindMeter): void {
  const proxies = new WeakSet<Variables>();
  const addingMeter: ProxyHandler<Variables> = {
    get(variables, name) {
      if (name === METER) return meterOrRefusal(findMeter);
      if (typeof name !== 'symbol' || name.description !== HOOKS || isHooked()) return variables[name];
      return [...((variables[name] ?? []) as object[]), { contextVar: METER, inheritable: false }];
    },
  };
  AsyncLocalStorageProviderSingleton.initializeGlobalInstance(new AsyncLocalStorage());
  const storage = AsyncLocalStorageProviderSingleton.getInstance();
  const getStore = storage.getStore.bind(storage);
  storage.getStore = () => {
    if (currentWork() === undefined) return getStore();
    const store = getStore() ?? {};
    if (proxies.has(store[VARIABLES])) return store;
    store[VARIABLES] = new Proxy(store[VARIABLES] ?? {}, addingMeter);
    proxies.add(store[VARIABLES]);
    return store;
  };
}

/** LangChain asks for every run, and only that of a model must fail. */
function meterOrRefusal(findMeter: FindMeter): BaseCallbackHandler | undefined {
  try {
    return findMeter(currentWork());
  } catch (error) {
    const refusal = BaseCallbackHandler.fromMethods({ handleLLMStart: () => Promise.reject(error) });
    return Object.assign(refusal, { awaitHandlers: true, raiseError: true });
  }
}
