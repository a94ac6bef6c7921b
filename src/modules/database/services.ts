// The manager's services for the application's database: the relay of the outbox, and the upkeep of its tables.

import { type FailureEmitter, repeat, type Service } from '../../base/async/service.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import type { Tables } from '../../base/postgres/tables.js';
import { fromEnvironment } from '../../base/process/config.js';
import type { CoreInstance } from '../../core/instance.js';
import { outboxAnswers } from './outbox/answers.js';
import { outboxRelay } from './outbox/relay.js';
import { OutboxStore } from './outbox/store.js';
import { describeFailure, openDatabase, restoreTables } from './tables.js';
import { transactionSweeper } from './transactions/sweeper.js';

const RESTORE_MS = 2000;

export function databaseServices(instance: CoreInstance): Service[] {
  const { config, ports } = instance;
  const url = config.MUSTER_OUTBOX_URL;
  if (url === undefined) return [];
  if (ports.redis === undefined && url === fromEnvironment('MUSTER_OUTBOX_URL')) {
    warnOnce(
      "A manager in memory would lose real rows, so it does not relay the database in the variable MUSTER_OUTBOX_URL. In a test, name another database in the option 'settings'",
    );
    return [];
  }
  const { tables, close } = openDatabase(config, url);
  const emitter: FailureEmitter = {
    emit: (event, { loop, error }) => instance.emitter.emit(event, { loop, error: describeFailure(error) }),
  };
  const store = new OutboxStore(tables);
  const services = [
    outboxAnswers(instance, store, emitter),
    outboxRelay(instance, store, emitter),
    transactionSweeper(instance, tables, emitter),
    tableRestorer(instance, tables, emitter),
  ];
  return [
    {
      async start() {
        for (const service of services) await service.start();
      },
      async stop() {
        await Promise.all(services.map((service) => service.stop()));
        await close();
      },
    },
  ];
}

function tableRestorer({ ports: { clock } }: CoreInstance, tables: Tables, emitter: FailureEmitter): Service {
  const loop = "tables of the application's database";
  const turn = async (): Promise<void> => {
    for (const name of await restoreTables(tables)) {
      const error = `The table ${tables.schema}.${name} was missing, and has been created without its rows. Next: grant the application its privileges again.`;
      emitter.emit('loop.failed', { loop, error });
    }
  };
  return repeat(loop, turn, { clock, emitter, everyMs: RESTORE_MS, startsWithWait: true, reportsOnce: true });
}
