// The base of every Redis connection: an application's instrumentation sees none of its commands.
import { Redis } from 'ioredis';
import { emitTraceable, untraced } from '../telemetry/untraced.js';

export class UntracedRedis extends Redis {
  /** Also hides the connections to Sentinels, which ioredis opens from here. */
  override connect(...args: Parameters<Redis['connect']>): Promise<void> {
    if (!Object.hasOwn(this, 'emit')) emitTraceable(this);
    return untraced(() => super.connect(...args));
  }

  override sendCommand(...[command, stream]: Parameters<Redis['sendCommand']>): unknown {
    return untraced(() => super.sendCommand(command, stream));
  }
}
