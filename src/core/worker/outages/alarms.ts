// Shares resource alarms, lost confirms and lost connections of RabbitMQ through Redis, because only the affected process
// notices them.
import { inBackground } from '../../../base/async/service.js';
import type { Bus, BusState } from '../../../base/bus/port.js';
import type { ExpiringStore } from '../../../base/expiring.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';

export type BrokerState = 'ready' | 'blocked' | 'unreachable';
export type Alarms = ExpiringStore<true | FailedPublish>;

export interface FailedPublish {
  /** The instance that got no confirm. */
  readonly process: string;
  /** Both are unset if it has no connection. */
  readonly exchange?: string;
  readonly routingKey?: string;
}

const BROKER = 'broker';
const PUBLISHER = 'publisher';
const RECORD_EVERY_MS = 5000;
const KEPT_MS = 15_000;
/** Longer than the timeout of the next attempt. */
const FAILED_PUBLISH_KEPT_MS = 25_000;

/** Keeps the record while the connection of this process is blocked or lost, or its publishes time out. */
export function recordAlarms(
  { bus, alarms, clock }: { bus: Bus; alarms: Alarms; clock: Clock },
  emitter: Emitter,
  process: string,
): Cancel {
  let cancelNext: Cancel | undefined;
  const update = (): void => {
    const isBlocked = bus.state === 'blocked';
    if (!isBlocked && cancelNext === undefined) return;
    cancelNext?.();
    cancelNext = isBlocked ? clock.after(RECORD_EVERY_MS, update, 'poll') : undefined;
    inBackground(emitter, 'record an alarm', isBlocked ? alarms.put(BROKER, true, KEPT_MS) : alarms.delete(BROKER));
  };
  let cancelCheck: Cancel | undefined;
  const checkLater = (): void => {
    cancelCheck?.();
    if (bus.state !== 'connecting') return;
    cancelCheck = clock.after(RECORD_EVERY_MS, recordLoss, 'poll');
  };
  const recordLoss = (): void => {
    inBackground(emitter, 'record an alarm', alarms.put(PUBLISHER, { process }, 2 * RECORD_EVERY_MS));
    checkLater();
  };
  const subscriptions = [bus.onState(update), bus.onState(checkLater)];
  update();
  checkLater();
  let recordsAt = Number.NEGATIVE_INFINITY;
  const stopRecording = bus.onConfirmTimeout?.(({ exchange, routingKey }) => {
    if (clock.monotonic() < recordsAt) return;
    recordsAt = clock.monotonic() + RECORD_EVERY_MS;
    inBackground(
      emitter,
      'record an alarm',
      alarms.put(PUBLISHER, { process, exchange, routingKey }, FAILED_PUBLISH_KEPT_MS),
    );
  });
  return () => {
    stopRecording?.();
    for (const unsubscribe of subscriptions) unsubscribe();
    cancelCheck?.();
    cancelNext?.();
  };
}

export const brokerStateOf = (state: BusState): BrokerState =>
  state === 'ready' || state === 'blocked' ? state : 'unreachable';

/** The state of RabbitMQ, given that of this process's own connection. */
export const withAlarm = async (connection: BrokerState, alarms: Alarms): Promise<BrokerState> =>
  connection === 'ready' && (await alarms.find(BROKER)) ? 'blocked' : connection;

/** The latest publish of any process that has recently timed out, or that has no connection. */
export const failedPublish = (alarms: Alarms) => alarms.find(PUBLISHER) as Promise<FailedPublish | undefined>;
