// One release of the chart, named moldau, in a namespace of its own.
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { QuorumDescription } from '../../../clients/operations/requests/quorum.ts'
import type { Outcome } from '../../../scripts/kafka/process.ts'
import { type Checks, until } from '../frame/suite.ts'
import { type ControlPlane, succeeds } from './control-plane.ts'
import type { Kubelet } from './kubelet.ts'
import type { NameServer } from './name-server.ts'
import type { Pod, StatefulSet, Texts } from './objects.ts'

export const CLONE = fileURLToPath(new URL('../../..', import.meta.url)).replace(/\/$/, '')
export const CHART = `${CLONE}/chart`
export const PREVIOUS_CHART = '/mnt/previous/chart'
export const WAIT_MS = 240_000

export interface Stage {
  readonly plane: ControlPlane
  readonly kubelet: Kubelet
  readonly names: NameServer
  readonly checks: Checks
  readonly scratch: string
}

export class Release {
  readonly stage: Stage
  readonly namespace: string
  #values: object
  #hasFailed = false

  constructor(stage: Stage, namespace: string, values: object) {
    this.stage = stage
    this.namespace = namespace
    this.#values = values
  }

  get #pods(): string {
    return `/api/v1/namespaces/${this.namespace}/pods`
  }

  get bootstrap(): string {
    return `moldau.${this.namespace}.svc.cluster.local:9092`
  }

  /** Each scene continues from the one before it, so none runs after a failure. */
  async scene(name: string, body: () => Promise<unknown>): Promise<void> {
    const { checks } = this.stage
    const title = `${this.namespace}: ${name}`
    if (this.#hasFailed) return checks.skip(title, 'an earlier scene has failed')
    const explained = async (): Promise<void> => {
      try {
        await body()
      } catch (cause) {
        const pods = await this.tool('kubectl', 'get', 'pods')
        const logs = await this.tool('kubectl', 'logs', '--selector=app.kubernetes.io/name', '--prefix', '--tail=4')
        const events = await this.tool('kubectl', 'events', '--types=Warning')
        throw new Error([String(cause).slice(0, 1500), pods.stdout, events.stdout.slice(-1000), logs.stdout].join('\n'))
      }
    }
    this.#hasFailed = !(await checks.check(title, explained, { limitMs: 3 * WAIT_MS }))
  }

  /** Installs or upgrades with these changes to the values, which stay if it succeeds. */
  async tryValues(changes: object, flags: readonly string[] = [], chart = CHART): Promise<Outcome> {
    const values = { ...this.#values, ...changes }
    const args = ['upgrade', '--install', 'moldau', chart, '-f', '-', ...flags]
    const outcome = await this.stage.plane.tool('helm', [...args, '-n', this.namespace], JSON.stringify(values))
    if (outcome.code === 0) this.#values = values
    return outcome
  }

  async setValues(changes: object): Promise<void> {
    await succeeds(this.tryValues(changes))
    await this.settled()
    for (const { metadata, status } of await this.stage.plane.list<Pod>(this.#pods))
      assert.equal(status.containerStatuses?.[0]?.restartCount, 0, `${metadata.name} has not crashed`)
  }

  tool(program: 'helm' | 'kubectl', ...args: string[]): Promise<Outcome> {
    return this.stage.plane.tool(program, [...args, '-n', this.namespace])
  }

  /** Whether all pods are up to date and ready. */
  async isSettled(): Promise<boolean> {
    const sets = await this.stage.plane.list<StatefulSet>(`/apis/apps/v1/namespaces/${this.namespace}/statefulsets`)
    return sets.every(
      ({ metadata, spec, status }) =>
        status.observedGeneration === metadata.generation &&
        [status.replicas, status.readyReplicas, status.updatedReplicas].every((count = 0) => count === spec.replicas)
    )
  }

  async settled(): Promise<void> {
    await until('all pods are updated and ready', WAIT_MS, async () => (await this.isSettled()) || undefined)
  }

  pod(number: number | string): Promise<Pod | undefined> {
    return this.stage.plane.find(`${this.#pods}/moldau-${number}`)
  }

  /** Of the first three brokers. */
  uids(): Promise<(string | undefined)[]> {
    return Promise.all([0, 1, 2].map(async number => (await this.pod(number))?.metadata.uid))
  }

  /** Replaces pods, and waits until the new ones are ready. */
  async lose(numbers: readonly (number | string)[], { withVolume = false } = {}): Promise<void> {
    await this.replace(numbers, { withVolume })
    await this.settled()
  }

  /** Kills and deletes pods. */
  async replace(numbers: readonly (number | string)[], { withVolume = false } = {}): Promise<void> {
    const { kubelet, plane } = this.stage
    const loseOne = async (number: number | string): Promise<void> => {
      const pod = (await this.pod(number))!
      await kubelet.kill(pod)
      await plane.call('DELETE', `${this.#pods}/${pod.metadata.name}`, { gracePeriodSeconds: 1 })
      const isReplaced = async () => ![undefined, pod.metadata.uid].includes((await this.pod(number))?.metadata.uid)
      await until(`pod ${number} is replaced`, WAIT_MS, async () => (await isReplaced()) || undefined)
      if (withVolume) kubelet.eraseVolume(pod)
    }
    await kubelet.whileCordoned(() => Promise.all(numbers.map(loseOne)))
  }

  async logged(number: number | string, text: string): Promise<void> {
    const log = () => this.stage.plane.send('GET', `${this.#pods}/moldau-${number}/log?container=moldau`)
    await until(`pod ${number} logs '${text}'`, WAIT_MS, async () => (await log()).text.includes(text) || undefined)
  }

  exec(number: number, command: readonly string[], input?: string): Promise<string> {
    const args = ['exec', '-i', '-n', this.namespace, `moldau-${number}`, '-c', 'moldau', '--', ...command]
    return succeeds(this.stage.plane.tool('kubectl', args, input))
  }

  /** Runs a command in the first pod, as the notes of the chart tell the user to. */
  moldau(words: string, input?: string): Promise<string> {
    return this.exec(0, ['moldau', ...words.split(' '), '--config', '/etc/moldau/config/client.properties'], input)
  }

  async json<T>(words: string): Promise<T> {
    return JSON.parse(await this.moldau(`${words} -o json`)) as T
  }

  async voters(): Promise<number[]> {
    return (await this.json<QuorumDescription>('quorum describe')).voters.map(each => each.nodeId)
  }

  async secret(name: string, key: string): Promise<string> {
    const { data } = await this.stage.plane.call<{ data: Texts }>(
      'GET',
      `/api/v1/namespaces/${this.namespace}/secrets/${name}`
    )
    return Buffer.from(data[key]!, 'base64').toString()
  }
}
