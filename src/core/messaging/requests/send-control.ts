// Sends a control command to the mailbox of one process.
import { exchangeName, requestKey } from '../../../base/bus/topology.js';
import { encodeBody } from '../../../base/json/encode.js';
import type { CoreInstance } from '../../instance.js';
import type { ControlCommand } from './mailbox.js';

/** Rejects if the broker does not accept the command now. A command for a process that is gone is dropped. */
export function sendControl({ ports, config }: CoreInstance, to: string, command: ControlCommand): Promise<void> {
  const message = {
    exchange: exchangeName(config.MUSTER_PREFIX, 'request'),
    routingKey: requestKey(to),
    type: 'control',
    body: encodeBody(command, 'The command'),
  };
  return new Promise((resolve, reject) =>
    ports.bus.send(message, (refused) => (refused === undefined ? resolve() : reject(refused))),
  );
}
