// The schema registry of each broker, and clients that register, look up and delete schemas on random brokers at the same
// time. A registry runs in its broker's process, as its thread does, so it is killed, paused and cut off with it.

import type { RegistryResponse } from '../../../broker/features/schemas/registry/calls.ts'
import { Permissions } from '../../../broker/features/schemas/registry/permissions.ts'
import { Registry } from '../../../broker/features/schemas/topic/registry.ts'
import { avro } from '../../../protocol/schema-formats/avro/avro.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Registered, SchemaLedger } from '../checkers/schemas.ts'
import { createOwnTopic } from '../models/delivery.ts'
import { Stoppable } from '../models/stoppable.ts'
import type { Courier } from '../world/courier.ts'
import { BROKER_PORT } from '../world/layout.ts'
import type { SimNode } from '../world/node.ts'
import type { SimProcess } from '../world/process.ts'
import type { Dice } from '../world/random.ts'
import { demand } from '../world/violation.ts'
import type { SimulatedCluster } from '../world/world.ts'

export const SCHEMAS_TOPIC = '_schemas'
const CLIENTS = 4
const SUBJECTS = ['orders-value', 'payments-value']
/** The clients begin each round together, so that their registrations race. */
const ROUND_MS = 2000
const PATIENCE_MS = 20_000
/** Attempts for a request after all faults have ended. */
const LAST_ATTEMPTS = 10

export interface SchemaWorkloadOptions {
  readonly world: SimulatedCluster
  readonly courier: Courier
  readonly dice: Dice
  /** The pauses between rounds are multiplied by this number. */
  readonly rest: number
  readonly onFailed: (error: unknown) => void
}

/** Any two of these schemas are compatible. */
const schemaOf = (name: string): string =>
  JSON.stringify({ type: 'record', name: 'Event', fields: [{ name, type: 'int', default: 0 }] })

export class SchemaWorkload extends Stoppable {
  readonly counts = { schemas: 0 }
  readonly #o: SchemaWorkloadOptions
  readonly #ledger = new SchemaLedger()
  readonly #registries = new WeakMap<SimProcess, Registry>()

  constructor(options: SchemaWorkloadOptions) {
    super()
    this.#o = options
  }

  async run(): Promise<void> {
    const { world, courier, dice, rest, onFailed } = this.#o
    // In the other runs, the registries race to create the topic.
    if (dice.isOneIn(2)) {
      await createOwnTopic(courier, SCHEMAS_TOPIC, {
        'cleanup.policy': 'compact',
        'segment.ms': '10000',
        'min.cleanable.dirty.ratio': '0.01',
        'min.insync.replicas': String(Math.floor(world.layout.replicationFactor / 2) + 1)
      })
    }
    const busy = new Map<number, Promise<unknown>>()
    for (let round = 0; !this.isStopping; round++) {
      for (let client = 0; client < CLIENTS; client++) {
        if (busy.has(client)) continue
        const acting = this.#act(round, client).catch(onFailed)
        busy.set(
          client,
          acting.finally(() => busy.delete(client))
        )
      }
      await pause(courier.room.clock, dice.below(2 * ROUND_MS * rest))
    }
    await Promise.all(busy.values())
  }

  /** Called when the cluster has recovered from all faults. */
  async verify(): Promise<void> {
    const { world, courier } = this.#o
    for (const node of world.brokers) {
      let response: RegistryResponse | null = null
      for (let attempt = 0; attempt < LAST_ATTEMPTS && response?.status !== 200; attempt++) {
        await pause(courier.room.clock, attempt * 1000)
        const body = { schema: schemaOf(`last${node.id}`) }
        response = await this.#ask(node, 'POST', `/subjects/last${node.id}/versions`, body)
      }
      demand(response?.status === 200, 'progress', () => `broker ${node.id} registers no schema: ${response?.body}`)
      this.#ledger.saw(JSON.parse(response.body).id, schemaOf(`last${node.id}`))
      for (const each of this.#ledger.kept) await this.#findById(node, each)
    }
  }

  async #act(round: number, client: number): Promise<void> {
    const { dice } = this.#o
    const known = this.#ledger.kept.at(-1)
    if (dice.isOneIn(20)) this.#endRegistry(this.#anyNode())
    if (dice.isOneIn(4)) return await this.#registerAndDelete(`short${round}x${client}`)
    // A new request to every broker finds the ones that are out of date.
    if (known && dice.isOneIn(3)) return await this.#findEverywhere(known)
    const schema = schemaOf(dice.isOneIn(3) ? `shared${round}` : `own${round}x${client}`)
    const registered = await this.#register(dice.pick(SUBJECTS), schema)
    if (registered === null) return
    this.#ledger.keep(registered)
    await this.#findEverywhere(registered)
  }

  async #register(subject: string, schema: string): Promise<Registered | null> {
    const response = await this.#ask(this.#anyNode(), 'POST', `/subjects/${subject}/versions`, { schema })
    if (response === null) return null
    demand(
      response.status === 200,
      'schemas-found',
      () => `registering in ${subject} is answered with ${response.body}`
    )
    const { id, version } = JSON.parse(response.body) as Registered
    this.#ledger.saw(id, schema)
    this.counts.schemas++
    return { subject, version, id, schema }
  }

  async #registerAndDelete(subject: string): Promise<void> {
    if ((await this.#register(subject, schemaOf(subject))) === null) return
    for (const url of [`/subjects/${subject}`, `/subjects/${subject}?permanent=true`]) {
      const response = await this.#ask(this.#anyNode(), 'DELETE', url)
      if (response === null) return
      demand(response.body === '[1]', 'schemas-found', () => `DELETE ${url} is answered with ${response.body}`)
    }
    const left = await this.#ask(this.#anyNode(), 'GET', `/subjects/${subject}/versions?deleted=true`)
    demand(
      (left?.status ?? 404) === 404,
      'schemas-found',
      () => `the deleted ${subject} has the versions ${left?.body}`
    )
  }

  async #findEverywhere(registered: Registered): Promise<void> {
    const { subject, version } = registered
    const find = async (node: SimNode): Promise<void> => {
      if (this.#o.dice.isOneIn(2)) return await this.#findById(node, registered)
      const response = await this.#ask(node, 'GET', `/subjects/${subject}/versions`)
      const isListed = response === null || (response.status === 200 && JSON.parse(response.body).includes(version))
      demand(
        isListed,
        'schemas-found',
        () => `broker ${node.id} lacks version ${version} of ${subject}: ${response?.body}`
      )
    }
    const found = Promise.all(this.#o.world.brokers.slice(0, 5).map(find))
    found.catch(this.#o.onFailed)
    // A broker that is cut off answers late, and the client goes on meanwhile.
    await Promise.race([found, pause(this.#o.courier.room.clock, ROUND_MS)])
  }

  async #findById(node: SimNode, { id }: Registered): Promise<void> {
    const response = await this.#ask(node, 'GET', `/schemas/ids/${id}`)
    if (response === null) return
    demand(response.status === 200, 'schemas-found', () => `broker ${node.id} lacks schema ${id}: ${response.body}`)
    this.#ledger.saw(id, JSON.parse(response.body).schema)
  }

  #anyNode(): SimNode {
    return this.#o.dice.pick(this.#o.world.brokers)
  }

  /** Null if the outcome is unknown. */
  #ask(node: SimNode, method: string, url: string, body?: object): Promise<RegistryResponse | null> {
    const { courier, onFailed } = this.#o
    const { process } = node
    if (process === null || node.broker === null) return Promise.resolve(null)
    return new Promise(resolve => {
      const timer = courier.room.clock.after(PATIENCE_MS, () => resolve(null))
      const answered = (response: RegistryResponse): void => {
        timer.cancel()
        resolve(response.status < 500 ? response : null)
      }
      const request = { method, url, body: body === undefined ? '' : JSON.stringify(body) }
      process.run(
        'io',
        () => void this.#registryOf(node, process).answer(request, Permissions.all()).then(answered, onFailed)
      )
    })
  }

  /** As if the registry's thread had failed. The next request reads the topic from its beginning. */
  #endRegistry({ process }: SimNode): void {
    process?.run('io', () => {
      this.#registries.get(process)?.close()
      this.#registries.delete(process)
    })
  }

  #registryOf(node: SimNode, process: SimProcess): Registry {
    const { world, onFailed } = this.#o
    const { config, clock, security, clusterId } = node.services as NonNullable<SimNode['services']>
    const network = security.networkFor(config.interBrokerListener)
    const registry =
      this.#registries.get(process) ??
      new Registry({
        nodeId: node.id,
        address: { host: node.host, port: BROKER_PORT },
        topic: SCHEMAS_TOPIC,
        clusterId,
        defaultLevel: 'BACKWARD',
        ignoredGroups: [],
        bytesMax: Number.POSITIVE_INFINITY,
        network: () => network,
        clock,
        random: process.random,
        loadFormat: () => Promise.resolve(avro),
        replication: () => ({ replicationFactor: world.layout.replicationFactor, replicationGoal: 0 }),
        onChange: () => {},
        compare: null,
        onSkipped: records => {
          // The checks of the answers find an id that is given twice.
          const offset = records.find(each => each.reason === 'unreadable')?.offset
          if (offset !== undefined)
            onFailed(new Error(`the record at offset ${offset} of ${SCHEMAS_TOPIC} is unreadable`))
        },
        onFailed
      })
    this.#registries.set(process, registry)
    return registry
  }
}
