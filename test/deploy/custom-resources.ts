// JSON Schemas for the parts of the custom resources that deploy/k8s uses. An unlisted field is either a mistake, or
// should be added after checking its operator's documentation (RabbitMQ Cluster Operator 2, KEDA 2.17, Prometheus
// Operator 0.8x).
import Ajv from 'ajv/dist/2020.js';

type Schema = Readonly<Record<string, unknown>>;
const text = { type: 'string', minLength: 1 };
const count = { type: 'integer', minimum: 0 };
const texts = { type: 'object', additionalProperties: { type: 'string' } };
const whatever = { type: 'object' };
const list = (items: Schema): Schema => ({ type: 'array', items, minItems: 1 });
const object = (properties: Readonly<Record<string, Schema>>, required: readonly string[] = []): Schema => ({
  type: 'object',
  properties,
  required,
  additionalProperties: false,
});
const resource = (apiVersion: string, kind: string, spec: Schema): Schema =>
  object(
    {
      apiVersion: { const: apiVersion },
      kind: { const: kind },
      metadata: object({ name: text, namespace: text, labels: texts, annotations: texts }, ['name']),
      spec,
    },
    ['apiVersion', 'kind', 'metadata', 'spec'],
  );

const duration = { type: 'string', pattern: '^\\d+(ms|s|m|h)$' };
const selector = object({ matchLabels: texts }, ['matchLabels']);
const relabeling = object({
  sourceLabels: list({ type: 'string', pattern: '^[a-zA-Z_][a-zA-Z0-9_]*$' }),
  targetLabel: text,
  replacement: text,
  regex: text,
  action: text,
});
const behavior = object({
  stabilizationWindowSeconds: count,
  selectPolicy: { enum: ['Max', 'Min', 'Disabled'] },
  policies: list(
    object({ type: { enum: ['Pods', 'Percent'] }, value: { type: 'integer', minimum: 1 }, periodSeconds: count }, [
      'type',
      'value',
      'periodSeconds',
    ]),
  ),
});
// KEDA accepts only strings; its webhook rejects numbers.
const trigger = {
  oneOf: [
    object(
      {
        type: { const: 'rabbitmq' },
        name: text,
        authenticationRef: object({ name: text }, ['name']),
        metadata: object(
          {
            host: { type: 'string', pattern: '^amqps?://[^@/]+/[^@/]*$' },
            protocol: { const: 'amqp' },
            queueName: text,
            mode: { enum: ['QueueLength', 'MessageRate'] },
            value: { type: 'string', pattern: '^\\d+$' },
            vhostName: text,
          },
          ['queueName', 'mode', 'value'],
        ),
      },
      ['type', 'metadata'],
    ),
    object(
      {
        type: { const: 'prometheus' },
        metricType: { const: 'AverageValue' },
        name: text,
        metadata: object(
          {
            serverAddress: { type: 'string', pattern: '^https?://' },
            query: text,
            threshold: { type: 'string', pattern: '^\\d+(\\.\\d+)?$' },
            ignoreNullValues: { enum: ['true', 'false'] },
          },
          ['serverAddress', 'query', 'threshold'],
        ),
      },
      ['type', 'metadata'],
    ),
  ],
};

const SCHEMAS: Readonly<Record<string, Schema>> = {
  'rabbitmq.com/v1beta1/RabbitmqCluster': resource(
    'rabbitmq.com/v1beta1',
    'RabbitmqCluster',
    object(
      {
        // An even number of nodes tolerates no more failures than the odd number below it.
        replicas: { enum: [1, 3, 5] },
        image: text,
        resources: object({ requests: texts, limits: texts }),
        persistence: object({ storage: text, storageClassName: text }),
        terminationGracePeriodSeconds: count,
        rabbitmq: object({ additionalConfig: text, additionalPlugins: list(text) }),
        affinity: whatever,
        tls: object({ secretName: text, disableNonTLSListeners: { type: 'boolean' } }),
        override: object({ statefulSet: whatever, service: whatever }),
      },
      ['replicas', 'image', 'resources', 'persistence'],
    ),
  ),
  'keda.sh/v1alpha1/ScaledObject': resource(
    'keda.sh/v1alpha1',
    'ScaledObject',
    object(
      {
        scaleTargetRef: object({ name: text, kind: text, apiVersion: text }, ['name']),
        minReplicaCount: count,
        maxReplicaCount: { type: 'integer', minimum: 1 },
        pollingInterval: count,
        cooldownPeriod: count,
        initialCooldownPeriod: count,
        fallback: object(
          {
            failureThreshold: count,
            replicas: count,
            behavior: { enum: ['static', 'currentReplicas', 'currentReplicasIfHigher', 'currentReplicasIfLower'] },
          },
          ['failureThreshold', 'replicas'],
        ),
        advanced: object({
          horizontalPodAutoscalerConfig: object({
            name: text,
            behavior: object({ scaleUp: behavior, scaleDown: behavior }),
          }),
        }),
        triggers: list(trigger),
      },
      ['scaleTargetRef', 'minReplicaCount', 'maxReplicaCount', 'triggers'],
    ),
  ),
  'keda.sh/v1alpha1/TriggerAuthentication': resource(
    'keda.sh/v1alpha1',
    'TriggerAuthentication',
    object(
      { secretTargetRef: list(object({ parameter: text, name: text, key: text }, ['parameter', 'name', 'key'])) },
      ['secretTargetRef'],
    ),
  ),
  'monitoring.coreos.com/v1/PodMonitor': resource(
    'monitoring.coreos.com/v1',
    'PodMonitor',
    object(
      {
        selector,
        podMetricsEndpoints: list(
          object(
            {
              port: text,
              path: { type: 'string', pattern: '^/' },
              interval: duration,
              params: { type: 'object', additionalProperties: list(text) },
              relabelings: list(relabeling),
            },
            ['port'],
          ),
        ),
      },
      ['selector', 'podMetricsEndpoints'],
    ),
  ),
  'monitoring.coreos.com/v1/PrometheusRule': resource(
    'monitoring.coreos.com/v1',
    'PrometheusRule',
    object(
      {
        groups: list(
          object(
            {
              name: text,
              interval: duration,
              rules: list(
                object({ record: text, alert: text, expr: text, for: duration, labels: texts, annotations: texts }, [
                  'expr',
                ]),
              ),
            },
            ['name', 'rules'],
          ),
        ),
      },
      ['groups'],
    ),
  ),
};

const ajv = new Ajv({ allErrors: true, strict: false });
const validators = new Map(Object.entries(SCHEMAS).map(([name, schema]) => [name, ajv.compile(schema)]));

/** The problems of a custom resource, or undefined if its kind is unknown. */
export function wrongCustom(resource: { readonly apiVersion: string; readonly kind: string }): string[] | undefined {
  const validate = validators.get(`${resource.apiVersion}/${resource.kind}`);
  if (validate === undefined) return undefined;
  if (validate(resource)) return [];
  return validate.errors!.map(
    ({ instancePath, message, params }) => `${instancePath} ${message} ${JSON.stringify(params)}`,
  );
}
