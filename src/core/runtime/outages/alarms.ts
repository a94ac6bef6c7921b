// Shares a resource alarm of RabbitMQ through Redis, because RabbitMQ tells only the connections that publish.
import { inBackground } from '../../../base/async/service.js';
import type { Bus, BusState } from '../../../base/bus/port.js';
import type { ExpiringStore } from '../../../base/expiring.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';

export type BrokerState = 'ready' | 'blocked' | 'unreachable';
export type Alarms = ExpiringStore<true>;

const BROKER = 'broker';
const RECORD_EVERY_MS = 5000;
const KEPT_MS = 15_000;

/** Keeps the record while the connection of this process is blocked. */
export function recordAlarms(
  { bus, alarms, clock }: { bus: Bus; alarms: Alarms; clock: Clock },
  emitter: Emitter,
): Cancel {
  let cancelNext: Cancel | undefined;
  const update = (): void => {
    const isBlocked = bus.state === 'blocked';
    if (!isBlocked && cancelNext === undefined) return;
    cancelNext?.();
    cancelNext = isBlocked ? clock.after(RECORD_EVERY_MS, update, 'poll') : undefined;
    inBackground(emitter, 'record an alarm', isBlocked ? alarms.put(BROKER, true, KEPT_MS) : alarms.delete(BROKER));
  };
  const unsubscribe = bus.onState(update);
  update();
  return () => {
    unsubscribe();
    cancelNext?.();
  };
}

export const brokerStateOf = (state: BusState): BrokerState =>
  state === 'ready' || state === 'blocked' ? state : 'unreachable';

/** The state of RabbitMQ, given that of this process's own connection. */
export const withAlarm = async (connection: BrokerState, alarms: Alarms): Promise<BrokerState> =>
  connection === 'ready' && (await alarms.find(BROKER)) ? 'blocked' : connection;
