// `muster` as the examples get it in tests. With EXAMPLE_LOGINS, each agent connects with its own login, instead of
// sharing the connections of the client.
import { agent as define } from 'muster';

export * from 'muster';

/** The agents with their own connections, which the example's client does not stop when it closes. */
export const started = [];

export function agent(id, ...rest) {
  const definition = define(id, ...rest);
  const settings = JSON.parse(process.env.EXAMPLE_LOGINS ?? '{}')[id];
  if (settings === undefined) return definition;
  async function start() {
    const running = await definition.start({ settings });
    started.push(running);
    return running;
  }
  return { ...definition, start };
}
