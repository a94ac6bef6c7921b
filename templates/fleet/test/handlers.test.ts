// One handler alone, with the results of its dependencies.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualWorld } from 'muster/testing';
import { demoServices } from '../src/demo.ts';
import { createHandlers } from '../src/handlers.ts';

test('a pull request is opened for the branch of the upgrade', async () => {
  await using world = await ManualWorld.open();
  const services = demoServices(world.sleep, {});

  const dependencies = { upgrade: { branch: 'upgrade/7' }, test: 'passed' };
  await world.try(createHandlers(services).pr, { repo: 'shop', base: 'main' }, { dependencies });
  assert.deepEqual(services.opened, [{ repo: 'shop', base: 'main', branch: 'upgrade/7', isDraft: false }]);
});
