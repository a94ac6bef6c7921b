// Stands in for Helm and the controllers: runs one pod of each workload that `helm template` renders.
import { isDeepStrictEqual } from 'node:util';
import { render, type Values } from '../deploy/chart.js';
import type { Resource } from '../deploy/kubernetes.js';
import { dataOf, type Pod, serviceOf } from './chart-pods.js';
import type { Container } from './container.js';
import type { Engine } from './engine.js';
import { musterImage, type OwnImages, officialImage } from './images.js';

const PASSWORDS = 'muster-passwords';
const TARGETS: Readonly<Record<string, string>> = { muster: 'muster', 'muster-agents': 'agents' };

const hooksOf = ({ metadata }: Resource): string[] => metadata.annotations?.['helm.sh/hook']?.split(',') ?? [];

export class HelmRelease {
  readonly #engine: Engine;
  readonly #ownImages: OwnImages;
  /** By the name of their workload. */
  readonly #running = new Map<string, { readonly spec: unknown; readonly container: Container }>();
  #resources: readonly Resource[] = [];
  #podCount = 0;

  constructor(engine: Engine, ownImages: OwnImages) {
    this.#engine = engine;
    this.#ownImages = ownImages;
  }

  /** Like `helm upgrade --install --wait`. Resolves with the containers that it replaced or removed, once they have ended. */
  async apply(values: Values): Promise<Container[]> {
    const isUpgrade = this.#resources.length > 0;
    this.#resources = render(values).map((resource) => (isUpgrade ? this.#keepPasswords(resource) : resource));
    const before = [...this.#running.values()].map(({ container }) => container);
    if (isUpgrade) for (const job of this.#select('Job', 'pre-upgrade')) await this.#complete(job);
    // A cluster starts all of these together, and those that are early wait.
    await Promise.all(this.#select('StatefulSet').map((workload) => this.#roll(workload)));
    for (const job of this.#select('Job')) await this.#complete(job);
    await Promise.all(this.#select('Deployment').map((workload) => this.#roll(workload)));
    for (const name of this.#running.keys())
      if (!this.#resources.some(({ kind, metadata }) => /Deployment|StatefulSet/.test(kind) && metadata.name === name))
        this.#running.delete(name);
    const current = this.containers;
    const retired = before.filter((container) => !current.includes(container));
    for (const container of retired) await container.signal('SIGTERM');
    await Promise.all(retired.map(({ exited }) => exited));
    return retired;
  }

  /** Like `helm test`. Resolves with the output of each pod. */
  test(): Promise<string[]> {
    return Promise.all(this.#select('Pod', 'test').map((pod) => this.#complete(pod)));
  }

  get containers(): Container[] {
    return [...this.#running.values()].map(({ container }) => container);
  }

  container(workload: string): Container {
    const running = this.#running.get(workload);
    if (running === undefined) throw new Error(`${workload} is not among ${[...this.#running.keys()]}.`);
    return running.container;
  }

  password(key: string): string {
    return Buffer.from(dataOf(this.#resources, 'Secret', PASSWORDS)[key]!, 'base64').toString();
  }

  /** On a cluster, the chart looks up the passwords that it has generated. */
  #keepPasswords(resource: Resource): Resource {
    if (resource.kind !== 'Secret') return resource;
    return { ...resource, data: { ...resource.data, ...dataOf(this.#resources, 'Secret', PASSWORDS) } };
  }

  #select(kind: string, hook?: string): Resource[] {
    const fits = (hooks: string[]): boolean => (hook === undefined ? hooks.length === 0 : hooks.includes(hook));
    return this.#resources.filter((resource) => resource.kind === kind && fits(hooksOf(resource)));
  }

  async #roll(workload: Resource): Promise<void> {
    const { name } = workload.metadata;
    const { spec } = workload.spec.template;
    if (isDeepStrictEqual(this.#running.get(name)?.spec, spec)) return;
    const services = await this.#servicesOf(workload);
    for (const service of services.slice(0, -1)) await this.#engine.complete(service);
    this.#running.set(name, { spec, container: await this.#engine.serve(services.at(-1)!) });
  }

  async #complete(resource: Resource): Promise<string> {
    let output = '';
    for (const service of await this.#servicesOf(resource)) output += await this.#engine.complete(service);
    return output;
  }

  /** The init containers of a new pod, and then its only container. */
  #servicesOf(resource: Resource) {
    const { metadata, spec } = resource.kind === 'Pod' ? resource : resource.spec.template;
    const claims = (resource.spec.volumeClaimTemplates ?? []).map(({ metadata: { name } }: Resource) => ({
      name,
      persistentVolumeClaim: { claimName: `${name}-${resource.metadata.name}` },
    }));
    const pod: Pod = {
      name: `${resource.metadata.name}-${resource.kind === 'StatefulSet' ? 0 : `pod${++this.#podCount}`}`,
      labels: metadata.labels,
      spec: { ...spec, volumes: [...(spec.volumes ?? []), ...claims] },
    };
    const { initContainers = [], containers } = pod.spec;
    if (containers.length !== 1) throw new Error(`The tests cannot run the sidecars of ${pod.name}.`);
    const around = { resources: this.#resources, engine: this.#engine, pull: (image: string) => this.#pull(image) };
    return Promise.all([...initContainers, ...containers].map((container) => serviceOf(pod, container, around)));
  }

  #pull(image: string): Promise<string> {
    const target = TARGETS[image.split(':')[0]!];
    return this.#ownImages[image]?.() ?? (target === undefined ? officialImage(image) : musterImage(target));
  }
}
