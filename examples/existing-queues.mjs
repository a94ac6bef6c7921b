// Triggers that read the queues of Celery, MassTransit and CloudEvents publishers. Needs an operator's login.
import { connect } from 'muster';

const client = await connect();

// Celery: the body is [args, kwargs, options], and the headers have the task's id and name.
await client.triggers.set({
  name: 'celery',
  when: { queue: 'celery', id: '${delivery.headers.id}' },
  task: {
    capability: 'summarize',
    parameters: { task: '${delivery.headers.task}', args: '${event.0}', kwargs: '${event.1}' },
    budget: { usd: 1 },
  },
});

// MassTransit: the body is an envelope around the message.
await client.triggers.set({
  name: 'masstransit',
  when: {
    queue: 'submit-order',
    id: '${event.messageId}',
    match: { messageType: 'urn:message:Shop:SubmitOrder' },
    unmatched: 'drop',
  },
  task: { capability: 'fulfil', parameters: '${event.message}', order_key: 'customer:${event.message.customerId}' },
});

// CloudEvents: delivery.cloudevent has the attributes and the data, in binary and in structured mode.
await client.triggers.set({
  name: 'cloudevents',
  when: { queue: 'tickets', id: '${delivery.cloudevent.source} ${delivery.cloudevent.id}' },
  task: {
    capability: 'triage',
    parameters: { type: '${delivery.cloudevent.type}', data: '${delivery.cloudevent.data}' },
  },
});

const delivery = { headers: { id: 'a1', task: 'reports.summarize' } };
const plan = await client.triggers.test('celery', { event: [[7], { language: 'en' }, {}], delivery });
console.log(JSON.stringify(plan.task.parameters));
await client.close();
