// The API, a model server and the agent of agents/assistant.py.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../../src/app/client/connect.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type ModelCall, modelServer, type Reply } from '../../support/model-server.js';
import { aFolder } from '../../support/muster-program.js';
import { startAgent } from '../support.js';

type Call = readonly [tool: string, input: object];

/** A prompt that makes the model call these tools, one list in each round, and then repeat their results. */
export const plan = (...rounds: (readonly Call[])[]): string => JSON.stringify(rounds);

export function followPlan({ body, toolResults }: ModelCall): Reply {
  const messages = body.messages as { role: string; content: string }[];
  const prompt = messages.find(({ role }) => role === 'user')!.content;
  if (!prompt.startsWith('[')) return { text: `${messages.map(({ content }) => content).join(' | ')}?` };
  const calls = (JSON.parse(prompt) as Call[][])[messages.filter(({ role }) => role === 'assistant').length];
  if (calls === undefined) return { text: toolResults.join(', ') };
  // Some providers use the same ids in every answer.
  return { toolCalls: calls.map(([name, input], index) => ({ name, input, id: `call_${index}` })) };
}

export async function stage(env: Record<string, string> = {}, settings: object = {}) {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
  const [http, server, folder] = [await serving(client), await modelServer(followPlan), aFolder()];
  const files = { EFFECTS: join(folder, 'effects'), DEPLOYMENT: join(folder, 'deployment') };
  const python = await startAgent('assistant.py', {
    api: http.api.url,
    env: { ...files, MODEL_URL: server.url, ...env },
  });
  const deploy = (...items: unknown[]): void => writeFileSync(files.DEPLOYMENT, JSON.stringify({ items }));
  const until = (id: string, status: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === status || task?.status === 'dead',
    ).then((task) => (task!.status === status ? task! : Promise.reject(new Error(JSON.stringify(task!.error)))));
  return {
    client,
    http,
    server,
    python,
    deploy,
    until,
    async submit(items: unknown[], options: object = {}, capability = 'assist'): Promise<string> {
      writeFileSync(files.EFFECTS, '');
      deploy(...items);
      return (await client.submit(capability, {}, options)).id;
    },
    result: (id: string) => client.result(id, { timeoutMs: 40_000 }),
    effects: (): { tool: string; argument: unknown; key: string }[] =>
      readFileSync(files.EFFECTS, 'utf8')
        .split('\n')
        .flatMap((line) => (line === '' ? [] : JSON.parse(line))),
    /** Without those that timelines hide. */
    steps: async (id: string): Promise<string[]> =>
      (await client.workflows.steps(id)).flatMap(({ name = '' }) => (name.startsWith('check ') ? [] : name)),
    async close(): Promise<void> {
      await python.stop('CRASHES' in env ? 'SIGTERM' : 'SIGKILL');
      await server.stop();
      await http.stop();
      await client.close();
    },
  };
}

export type Stage = Awaited<ReturnType<typeof stage>>;
