// The built declarations must fit LangGraph's own, which differ between CommonJS and ES modules.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const root = resolve(__dirname, '../../..');

const PROGRAM = `
import { Annotation, entrypoint, getConfig, START, StateGraph, task } from '@langchain/langgraph';
import { capability, type Client } from 'muster';
import { ask, contextOf, graphCapability, MusterSaver } from 'muster/langgraph';
import { z } from 'zod';

declare const client: Client;
const count = capability('count', { input: z.string(), output: z.number() });
const checkpointer = new MusterSaver(client);
const graph = new StateGraph(Annotation.Root({ file: Annotation<string>(), words: Annotation<number>() }))
  .addNode('measure', async ({ file }, runtime) => {
    await contextOf(runtime)?.progress(0.5);
    // @ts-expect-error: the input is a string.
    await ask(client, count, 7, runtime);
    return { words: await ask(client, count, file, runtime) };
  })
  .addEdge(START, 'measure')
  .compile({ checkpointer });
graphCapability('graph', graph, { output: z.object({ words: z.number() }) });
const measure = task('measure', (file: string) => ask(client, count, file, getConfig()));
graphCapability('function', entrypoint({ name: 'function', checkpointer }, (file: string) => measure(file)));
export const state = checkpointer.getTuple(getConfig()).then((tuple) => graph.getState(tuple!.config));
`;

it.each([
  ['nodenext', ['main.mts', 'main.cts']],
  ['preserve', ['main.ts']],
])(
  'compiles with module %s in %j',
  (module, files) => {
    const project = mkdtempSync(join(tmpdir(), 'muster-graph-types-'));
    try {
      mkdirSync(join(project, 'node_modules'));
      symlinkSync(root, join(project, 'node_modules/muster'));
      for (const name of ['@langchain', 'zod'])
        symlinkSync(join(root, 'node_modules', name), join(project, 'node_modules', name));
      for (const file of files) writeFileSync(join(project, file), PROGRAM);
      const tsc = join(root, 'node_modules/typescript/bin/tsc');
      const options = ['--noEmit', '--strict', '--skipLibCheck', '--target', 'es2023', '--module', module];
      const { status, stdout } = spawnSync(process.execPath, [tsc, ...options, ...files], {
        cwd: project,
        encoding: 'utf8',
      });
      expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
    } finally {
      rmSync(project, { recursive: true });
    }
  },
  120_000,
);
