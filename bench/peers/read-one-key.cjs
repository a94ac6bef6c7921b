// The least that a command can do: loads ioredis, reads one key from the Redis in REDIS_URL, and prints it.
const { Redis } = require('ioredis');

const redis = new Redis(process.env.REDIS_URL);
void redis.get('bench-commands').then((value) => {
  process.stdout.write(`${value}\n`);
  process.exit(0);
});
