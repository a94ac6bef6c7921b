// The base of every Redis connection: an application's instrumentation sees none of its commands.
import { type Command, Redis } from 'ioredis';
import { emitTraceable, registrations, untraced } from '../telemetry/untraced.js';

export class UntracedRedis extends Redis {
  /** Also hides the connections to Sentinels, which ioredis opens from here. */
  override connect(...args: Parameters<Redis['connect']>): Promise<void> {
    if (!Object.hasOwn(this, 'emit')) emitTraceable(this);
    return untraced(() => super.connect(...args));
  }

  override sendCommand(command: Command, stream?: Parameters<Redis['sendCommand']>[1]): unknown {
    // Otherwise ioredis publishes the arguments on its diagnostics channel, whatever the context is.
    command.isTraced = true;
    if (registrations() === undefined) return super.sendCommand(command, stream);
    return untraced(() => super.sendCommand(command, stream));
  }
}
