// A client of 566a41e1 reads the streams of this version, which it cannot restore once they are merged.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { mergeSome, outputMerger } from '../../src/core/queue/output/merger.js';
import { workflow } from '../../src/index.js';
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('566a41e1');

(earlier === undefined ? it.skip : it)(
  'nothing is merged while it is connected, and it reads the text of what was merged before',
  async () => {
    const w = await world();
    const directory = earlier!;
    const execArgv = ['--require', join(directory, 'test/support/register.cjs')];
    const old = fork(join(__dirname, 'stream-reader.cjs'), [JSON.stringify({ directory, settings: w.settings })], {
      execArgv,
    });
    const gone = once(old, 'exit');
    const response = async () => (await Promise.race([once(old, 'message'), gone]))[0];
    const read = (id: string) => old.send(id) && response();
    const delta = (text: string) => ({ type: 'text-delta', id: '0', delta: text });
    const chunks = [delta('Hel'), delta('lo'), 'a', 'b'];
    try {
      expect(await response()).toBe('ready');
      const talk = workflow('talk', (_, { step, context }) =>
        step('say', async () => {
          for (const chunk of chunks) await context.emit(chunk);
        }),
      );
      await w.join('ann', talk);
      const { id } = await w.client.submit('talk');
      await w.client.result(id);

      const { instance } = w.client;
      const takes = jest.spyOn(instance.ports.output, 'takeUnmerged');
      const timers: (() => void)[] = [];
      let onWait = (): void => undefined;
      const after = (_ms: number, callback: () => void) => {
        timers.push(callback);
        onWait();
        return () => undefined;
      };
      const merger = outputMerger({
        emitter: instance.emitter,
        ports: { ...instance.ports, clock: { after } },
      } as never);
      await merger.start();
      await new Promise<void>((resolve) => {
        onWait = resolve;
        timers[0]!();
      });
      await merger.stop();
      expect(takes).not.toHaveBeenCalled();
      expect(await read(id)).toEqual(chunks);

      await mergeSome(instance.ports, 0);
      expect(await read(id)).toEqual([delta('Hello'), 'a', 'b']);
    } finally {
      old.kill('SIGKILL');
      await Promise.all([gone, w.close()]);
    }
  },
  60_000,
);
