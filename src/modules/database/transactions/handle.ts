// Lends a transaction to the application's work.
//
// Invariant: once the work has settled, its handle starts no statement. That statement would follow the COMMIT or
// ROLLBACK, and so commit on its own or join another caller's transaction.
//
// The connection outlives the handle, so nothing that is guarded may be stored on it. A method that the work replaces
// usually calls the guarded one, and is therefore replaced only on the handle.

import { types } from 'node:util';
import { NotSupported } from '../../../base/errors/errors.js';

/** Calls `work` with a handle that behaves like `transaction` until `work` settles. */
export async function withHandle<Tx extends object>(
  transaction: Tx,
  key: string,
  work: (handle: Tx) => unknown,
): Promise<unknown> {
  let isOpen = true;
  const targets = new WeakMap<object, object>();
  const replaced = new Map<object, Record<string | symbol, unknown>>();
  /** The object on which an assignment to this member takes effect. */
  const ownerOf = (target: object, member: string | symbol, given: unknown): object => {
    const isMethod = typeof given === 'function' && typeof Reflect.get(target, member) === 'function';
    if (!isMethod) {
      delete replaced.get(target)?.[member];
      return target;
    }
    return replaced.getOrInsertComputed(target, () => Object.create(null));
  };
  const guarded = <T extends object>(value: T, name?: string | symbol): T => {
    const proxy = new Proxy(value, {
      get(target, member) {
        const replacement = replaced.get(target)?.[member];
        if (replacement !== undefined) return replacement;
        const found: unknown = Reflect.get(target, member);
        return leadsToStatements(target, member, found) ? guarded(found, member) : found;
      },
      set(target, member, given) {
        const owner = ownerOf(target, member, given);
        return Reflect.set(owner, member, owner === target ? (targets.get(given) ?? given) : given);
      },
      defineProperty: (target, member, how) => Reflect.defineProperty(ownerOf(target, member, how.value), member, how),
      deleteProperty(target, member) {
        const own = replaced.get(target);
        return Reflect.deleteProperty(own !== undefined && member in own ? own : target, member);
      },
      apply(target, self, args) {
        // The library gets its own object, which may have private fields. A bound method stays guarded.
        const receiver = name === 'bind' ? self : (targets.get(self) ?? self);
        if (isOpen) return Reflect.apply(target as () => unknown, receiver, args);
        if (name === 'query') return refuseQuery(hasEnded(key), args.at(-1));
        throw hasEnded(key);
      },
    });
    targets.set(proxy, value);
    return proxy;
  };
  const leadsToStatements = (owner: object, name: string | symbol, member: unknown): member is object => {
    // A proxy may not replace a read-only member.
    if (name === 'constructor' || Object.getOwnPropertyDescriptor(owner, name)?.writable === false) return false;
    // An adapter is an object literal that holds the transaction of its library.
    const isHeld = owner === transaction && owner.constructor?.name === 'Object';
    return (
      typeof member === 'function' || (isHeld && typeof member === 'object' && member !== null && !isValue(member))
    );
  };
  try {
    return await work(guarded(transaction));
  } finally {
    isOpen = false;
  }
}

function refuseQuery(error: Error, callback: unknown): Promise<never> | undefined {
  if (typeof callback !== 'function') return Promise.reject(error);
  queueMicrotask(() => callback(error));
  return undefined;
}

/** A library would not recognize the proxy of such a value. */
const isValue = (member: object): boolean =>
  types.isDate(member) || ArrayBuffer.isView(member) || Array.isArray(member);

const hasEnded = (key: string): Error =>
  NotSupported(
    `Transaction '${key}' has ended, so this call had no effect`,
    'Await every statement and submission before its function returns',
  );
