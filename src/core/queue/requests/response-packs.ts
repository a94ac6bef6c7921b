// The responses that an agent sends to one caller in the same tick share a message, and so its confirm. Only a caller
// that asks for it receives such a pack, which is a JSON array of responses.
import type { PackFormat } from '../../../base/bus/packer.js';

/** The header with which a request asks for packs. */
export const ACCEPTS_PACKS = 'x-muster-packs';
/** The type of the AMQP message. */
export const RESPONSE_PACK = 'agent_response_pack';

const OPEN = Buffer.from('[');
const COMMA = Buffer.from(',');
const CLOSE = Buffer.from(']');

export const RESPONSE_PACKS: PackFormat = {
  maxMessages: 32,
  pack(messages) {
    const { exchange, routingKey } = messages[0]!;
    const parts = messages.flatMap(({ body }, i) => [i === 0 ? OPEN : COMMA, body]);
    return { exchange, routingKey, body: Buffer.concat([...parts, CLOSE]), persistent: false, type: RESPONSE_PACK };
  },
};
