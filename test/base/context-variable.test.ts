import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { ContextVariable } from '../../src/base/async/context-variable.js';

type Variable = Pick<ContextVariable<string | undefined>, 'getStore' | 'run'>;
interface Scope {
  variable: number;
  value: string | undefined;
  children: Scope[];
}

const { scope } = fc.letrec<{ scope: Scope }>((tie) => ({
  scope: fc.record({
    variable: fc.nat(2),
    value: fc.constantFrom('a', 'b', undefined),
    children: fc.oneof({ maxDepth: 4 }, fc.constant<Scope[]>([]), fc.array(tie('scope'), { maxLength: 3 })),
  }),
}));

/** The values of all variables before, in and after each scope. Siblings run concurrently. */
async function observe(variables: Variable[], { variable, value, children }: Scope): Promise<unknown[]> {
  const read = () => variables.map((each) => each.getStore());
  const inside = async (scopes: Scope[]) => {
    await nextTurn();
    return [read(), await Promise.all(scopes.map((child) => observe(variables, child))), read()];
  };
  return [read(), await variables[variable]!.run(value, inside, children), read()];
}

test('variables have the values of separate storages in nested and concurrent scopes', async () => {
  const variables = Array.from({ length: 3 }, () => new ContextVariable<string | undefined>());
  const storages = Array.from({ length: 3 }, () => new AsyncLocalStorage<string | undefined>());
  await fc.assert(
    fc.asyncProperty(scope, async (root) => {
      expect(await observe(variables, root)).toEqual(await observe(storages, root));
    }),
  );
  for (const storage of storages) storage.disable();
});
