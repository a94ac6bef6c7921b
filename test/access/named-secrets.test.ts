// Which environment variables a definition may name, and that their values stay out of logs.
import { secretFromEnv } from '../../src/base/process/secrets.js';
import { redactorFor } from '../../src/base/telemetry/own-secrets.js';

const variables = { MUSTER_SECRET_CHAT_URL: 'https://chat.example/T1/B2', LISTED: 'two words', OTHER: 'plain value' };
const config = { MUSTER_ALLOWED_SECRETS: 'UNSET, LISTED' };
beforeAll(() => void Object.assign(process.env, variables));
afterAll(() => {
  for (const name of Object.keys(variables)) delete process.env[name];
});

it('reads only prefixed and listed variables', () => {
  expect(secretFromEnv(config, 'MUSTER_SECRET_CHAT_URL')).toBe(variables.MUSTER_SECRET_CHAT_URL);
  expect(secretFromEnv(config, 'LISTED')).toBe(variables.LISTED);
  expect(() => secretFromEnv(config, 'OTHER')).toThrow('is not listed in MUSTER_ALLOWED_SECRETS');
  expect(() => secretFromEnv(config, 'UNSET')).toThrow('UNSET is not set');
});

it.each(['whsec_', 'whsec_==='])('refuses the secret %s, whose key is empty', (secret) => {
  process.env.MUSTER_SECRET_HOOK = secret;
  try {
    expect(() => secretFromEnv(config, 'MUSTER_SECRET_HOOK')).toThrow('has no key');
  } finally {
    delete process.env.MUSTER_SECRET_HOOK;
  }
});

it('hides their values, whatever their names suggest', () => {
  expect(redactorFor(variables, config)(Object.values(variables).join(', '))).toBe(
    '[redacted], [redacted], plain value',
  );
});
