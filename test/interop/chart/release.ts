// One release of the chart, named moldau, in a namespace of its own.
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { QuorumDescription } from '../../../clients/remote/quorum.ts'
import type { Outcome } from '../../../scripts/kafka/process.ts'
import { type Checks, until } from '../frame/suite.ts'
import { type ControlPlane, succeeds } from './control-plane.ts'
import type { Kubelet } from './kubelet.ts'
import type { StatefulSet, Texts } from './objects.ts'

export const CLONE = fileURLToPath(new URL('../../../..', import.meta.url)).replace(/\/$/, '')
export const CHART = `${CLONE}/chart`
export const WAIT_MS = 120_000

export interface Stage {
  readonly plane: ControlPlane
  readonly kubelet: Kubelet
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

  get bootstrap(): string {
    return `moldau.${this.namespace}.svc.cluster.local:9092`
  }

  /** Each scene continues from the one before it, so none runs after a failure. */
  async scene(name: string, body: () => Promise<unknown>): Promise<void> {
    const { checks, kubelet } = this.stage
    const title = `${this.namespace}: ${name}`
    if (this.#hasFailed) return checks.skip(title, 'an earlier scene has failed')
    const troubles = (): string[] => kubelet.troubles.filter(each => each.startsWith(this.namespace))
    const explained = async (): Promise<void> => {
      try {
        await body()
        assert.deepEqual(troubles(), [])
      } catch (cause) {
        throw new Error(
          [String(cause).slice(0, 1200), ...kubelet.troubles, kubelet.lastLines(this.namespace)].join('\n')
        )
      }
    }
    this.#hasFailed = !(await checks.check(title, explained, { limitMs: 3 * WAIT_MS }))
  }

  /** Installs or upgrades with these changes to the values, which stay if it succeeds. */
  async tryValues(changes: object): Promise<Outcome> {
    const values = { ...this.#values, ...changes }
    const args = ['upgrade', '--install', 'moldau', CHART, '-f', '-', '--timeout', `${WAIT_MS}ms`]
    const outcome = await this.stage.plane.tool('helm', [...args, '-n', this.namespace], JSON.stringify(values))
    if (outcome.code === 0) this.#values = values
    return outcome
  }

  async setValues(changes: object): Promise<void> {
    await succeeds(this.tryValues(changes))
    await this.settled()
  }

  tool(program: 'helm' | 'kubectl', ...args: string[]): Promise<Outcome> {
    return this.stage.plane.tool(program, [...args, '-n', this.namespace])
  }

  /** Waits until all pods are up to date and ready. */
  async settled(): Promise<void> {
    await until('all pods are updated and ready', WAIT_MS, async () => {
      const sets = await this.stage.plane.list<StatefulSet>(`/apis/apps/v1/namespaces/${this.namespace}/statefulsets`)
      const isSettled = ({ metadata, spec, status }: StatefulSet): boolean =>
        status.observedGeneration === metadata.generation &&
        [status.replicas, status.readyReplicas, status.updatedReplicas].every((count = 0) => count === spec.replicas)
      return sets.every(isSettled) || undefined
    })
  }

  pod(number: number | string): string {
    return `${this.namespace}/moldau-${number}`
  }

  uidOf(number: number | string): string | undefined {
    return this.stage.kubelet.find(this.pod(number))?.pod.metadata.uid
  }

  /** Ends a pod with its node, and waits until its replacement is ready. */
  async lose(number: number | string, options: { withVolume?: boolean } = {}): Promise<void> {
    const { kubelet } = this.stage
    await kubelet.lose(this.pod(number), options)
    await until(`pod ${number} is ready again`, WAIT_MS, () =>
      kubelet
        .find(this.pod(number))
        ?.pod.status.conditions?.find(each => each.type === 'Ready' && each.status === 'True')
    )
    await this.settled()
  }

  async logged(number: number | string, text: string, times = 1): Promise<void> {
    const count = (): number => this.stage.kubelet.logOf(this.pod(number)).split(text).length - 1
    await until(`pod ${number} logs '${text}'`, WAIT_MS, () => count() >= times || undefined)
  }

  /** Runs a command in the first pod, as the notes of the chart tell the user to. */
  moldau(words: string, input?: string): Promise<string> {
    const { pod, sandbox } = this.stage.kubelet.find(this.pod(0))!
    const command = ['moldau', ...words.split(' '), '--config', '/etc/moldau/config/client.properties']
    return succeeds(sandbox.exec(pod.spec.containers[0]!, command, input))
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
