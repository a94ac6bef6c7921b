// The requests that a caller sends to one agent in the same tick share a message. Only an agent that has announced it
// receives such a pack, which is a JSON array of pairs: the headers of a request, and the request.

import { Packer } from '../../../base/bus/packer.js';
import type { Bus, IncomingMessage, OutgoingMessage, TransientMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { isRecord } from '../../../base/is-record.js';
import { MAX_PACKED } from './response-packs.js';

/** The type of the AMQP message. Its id is that of its first request. */
export const REQUEST_PACK = 'agent_request_pack';

const CLOSE = Buffer.from(']]');

/** `onPacked` gets the ids of each pack's requests before the pack is sent. */
export function requestPacker(bus: Pick<Bus, 'send'>, onPacked: (ids: readonly string[]) => void): Packer {
  const publish = (message: TransientMessage): Promise<void> =>
    new Promise((resolve, reject) => bus.send(message, (refused) => (refused ? reject(refused) : resolve())));
  const pack = (messages: readonly OutgoingMessage[]): TransientMessage => {
    onPacked(messages.map(({ messageId }) => messageId!));
    const parts = messages.flatMap(({ headers, body }, i) => [
      Buffer.from(`${i === 0 ? '[' : '],'}[${JSON.stringify(headers)},`),
      body,
    ]);
    return { ...messages[0]!, type: REQUEST_PACK, headers: {}, body: Buffer.concat([...parts, CLOSE]) };
  };
  return new Packer({ publish }, { maxMessages: MAX_PACKED, pack });
}

/** The request in an item of a pack, and the message that it would have had alone. Throws INVALID_INPUT. */
export function unpackRequest(item: unknown, pack: IncomingMessage): [body: unknown, message: IncomingMessage] {
  if (!Array.isArray(item) || !isRecord(item[0]))
    throw InvalidInput('The pack of requests', 'each item must be a pair of headers and a request');
  // The readers of headers check their types, as they do for any program's message.
  return [item[1], { ...pack, headers: item[0] as IncomingMessage['headers'] }];
}
