// The responses that an agent sends to one caller in the same tick share a message, and so its confirm. Only a caller
// that asks for it receives such a pack, which is a JSON array of responses.
import type { PackFormat } from '../../../base/bus/packer.js';

/** The header with which a request, or a pack of responses, announces that its sender reads packs. */
export const ACCEPTS_PACKS = 'x-muster-packs';
/** The type of the AMQP message. */
export const RESPONSE_PACK = 'agent_response_pack';
export const MAX_PACKED = 32;

const OPEN = Buffer.from('[');
const COMMA = Buffer.from(',');
const CLOSE = Buffer.from(']');

export const RESPONSE_PACKS: PackFormat = {
  maxMessages: MAX_PACKED,
  pack(messages) {
    const { exchange, routingKey } = messages[0]!;
    const parts = messages.flatMap(({ body }, i) => [i === 0 ? OPEN : COMMA, body]);
    const body = Buffer.concat([...parts, CLOSE]);
    return { exchange, routingKey, body, persistent: false, type: RESPONSE_PACK, headers: { [ACCEPTS_PACKS]: true } };
  },
};
