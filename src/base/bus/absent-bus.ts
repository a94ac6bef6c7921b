// The bus of a process that has Redis but no RabbitMQ. It receives nothing, and refuses to send.
import { NotSupported } from '../errors/errors.js';
import type { Bus } from './port.js';

export const brokerRequired = (what: string): Error =>
  NotSupported(`${what} needs RabbitMQ, and AMQP_URL is not set`, 'Set AMQP_URL and restart this process');

const nothing = async (): Promise<undefined> => undefined;
const neverCalled = () => (): void => undefined;
const refuse = (): never => {
  throw brokerRequired('Sending a message');
};

export const absentBus: Bus = {
  state: 'closed',
  onState: neverCalled,
  onReturn: neverCalled,
  declare: nothing,
  forget: () => undefined,
  unbind: nothing,
  unlink: nothing,
  publish: async () => refuse(),
  send: refuse,
  consume: async () => ({ cancel: nothing, setPrefetch: nothing }),
  get: nothing,
  inspect: nothing,
  removeQueue: nothing,
  close: nothing,
};
