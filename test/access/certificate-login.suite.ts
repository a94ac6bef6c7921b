// Logins to RabbitMQ with a client certificate instead of a password (EXTERNAL).
import { connect } from '../../src/app/client/connect.js';
import { isRefusal, reason } from '../../src/base/bus/amqp-errors.js';
import { dial } from '../../src/base/bus/dial.js';
import { capability } from '../../src/core/worker/capability.js';
import { json } from '../interfaces/cli/terminal.js';
import type { Settings } from '../support/world.js';
import { LockedWorld, type SecureServices } from './locked-world.js';

jest.setTimeout(300_000);

describe('a certificate login', () => {
  let locked: LockedWorld;
  beforeAll(async () => {
    locked = await LockedWorld.start();
    locked.writeRoster({ agents: [{ id: 'ann', capabilities: ['work'] }] });
    expect(await locked.apply()).toMatchObject({ code: 0 });
  });
  afterAll(() => locked.stop());

  function settingsOf(login: string, { subject = `${locked.prefix}.${login}`, vhost = '' } = {}): Settings {
    const { authority, tlsPorts } = locked.services as SecureServices;
    const { cert, key } = authority.sign(subject);
    return {
      ...locked.settings(login),
      AMQP_URL: `amqps://${locked.prefix}.${login}@localhost:${tlsPorts.amqps}${vhost}?auth_mechanism=external`,
      MUSTER_TLS_CA: authority.ca,
      MUSTER_TLS_CERT: cert,
      MUSTER_TLS_KEY: key,
    };
  }
  const opened = (settings: Settings) => connect({ settings }).then((client) => client.close());

  it('carries a task between restricted users, whose identity is required', async () => {
    await locked.startManager();
    const work = capability('work').handle(() => 'done');
    await locked.w.join('ann', work, {}, settingsOf('agent.ann'));
    const client = await locked.w.connect('client', settingsOf('publisher'));
    expect(await client.result(await client.submit('work', {}))).toBe('done');
  });

  it('is used by doctor', async () => {
    const environment = Object.entries(settingsOf('manager')).map(([name, value]) => [name, String(value)]);
    const { document } = await json(['doctor'], Object.fromEntries(environment));
    expect(document.findings).toContainEqual(
      expect.objectContaining({ check: 'broker', level: 'ok', cause: expect.stringContaining('accepts the login') }),
    );
  });

  it.each([
    ['a certificate of an unknown user', { subject: 'nobody' }, 'EXTERNAL'],
    ['an unknown virtual host', { vhost: '/nowhere' }, 'nowhere not found'],
  ])('is refused with %s', async (_, options, cause) => {
    await expect(opened(settingsOf('publisher', options))).rejects.toMatchObject({
      code: 'BROKER_REFUSED',
      message: expect.stringContaining(cause),
    });
  });

  it.each<[string, (settings: Settings) => Settings]>([
    ['amqps://', (all) => ({ ...all, AMQP_URL: String(all.AMQP_URL).replace('amqps', 'amqp') })],
    ['USER@HOST', (all) => ({ ...all, AMQP_URL: String(all.AMQP_URL).replace(/\/\/.*@/, '//') })],
    ['MUSTER_TLS_CERT', ({ MUSTER_TLS_CERT: _cert, MUSTER_TLS_KEY: _key, ...rest }) => rest],
  ])('needs %s', async (named, change) => {
    await expect(opened(change(settingsOf('publisher')))).rejects.toMatchObject({
      code: 'INVALID_CONFIG',
      message: expect.stringContaining(named),
    });
  });

  it('is refused, with the name of the plugin, by a listener that does not offer it', async () => {
    const url = new URL(`${locked.services.amqpUrl}?auth_mechanism=external`);
    const why = await dial(url, { timeout: 10_000 }).then((model) => model.close().then(() => 'opened'), reason);
    expect([isRefusal(why), why]).toEqual([true, expect.stringContaining('rabbitmq_auth_mechanism_ssl')]);
  });
});
