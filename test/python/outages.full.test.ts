// A plain Python handler that needs PostgreSQL while it is down.
import { archiveAll, archiveWorld } from '../modules/storage/archive/work.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { killPythons, startAgent } from './support.js';

describeWithPostgres('an outage of PostgreSQL', () => {
  it('uses no attempt of a plain handler, which runs again only after it', async () => {
    const proxy = await TcpProxy.start(await postgresUrl());
    const w = await archiveWorld({ MUSTER_POSTGRES_URL: proxy.url });
    const api = await w.connect('api');
    const deferrals: string[] = [];
    api.instance.emitter.on((record) => void (record.event === 'task.put_off' && deferrals.push(record.task)));
    const http = await serving(api);
    try {
      const python = await startAgent('reader.py', { api: http.api.url });
      const { id: task } = await w.client.submit('leaf', { text: 'kept' });
      await w.client.result(task);
      await archiveAll(w);
      proxy.refuse(true);
      proxy.cut();
      const retry = { max_attempts: 2 };
      const readers = [
        await w.client.submit('read', { task, how: 'failing' }, { retry }),
        await w.client.submit('read', { task, how: 'waiting' }, { retry, timeoutMs: 3000 }),
      ];
      await eventually(
        () => readers.map(({ id }) => deferrals.filter((each) => each === id).length),
        (counts) => counts.every((count) => count >= 2),
      );
      expect(python.output.match(/^effect \w+/gm)?.sort()).toEqual(['effect failing', 'effect waiting']);
      proxy.refuse(false);
      expect(await w.client.result(readers[0]!)).toEqual({ text: 'kept' });
    } finally {
      await killPythons();
      await http.stop();
      await w.close();
      await proxy.stop();
    }
  }, 60_000);
});
