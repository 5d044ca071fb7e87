// The brokers that a client knows between connect() and disconnect(). There is one object for each address. kafkajs
// instead gives its seed object the id of another broker, and then sends that broker's records nowhere.
import { type Address, BrokerNotFound, kafkajs, type Metadata } from '../internals.ts'
import { firstOf, Shared, SILENCE_MS, within } from '../waiting.ts'
import type { Broker } from './connections.ts'

const nameOf = ({ host, port }: Address): string => `${host}:${port}`

export class Brokers {
  /** The brokers of the latest metadata, by id. */
  listed: Record<string, Broker> = {}
  readonly #byAddress = new Map<string, Broker>()
  readonly #connecting = new Shared<Broker, void>()
  readonly #ready = new WeakSet<Broker>()
  /** When each broker last answered a question; infinite while it owes an answer. */
  readonly #askedMs = new WeakMap<Broker, number>()
  readonly #create: (address: Address) => Broker
  readonly #seeds: () => Promise<Address[]>
  #isClosed = false

  constructor(create: (address: Address) => Broker, seeds: () => Promise<Address[]>) {
    this.#create = create
    this.#seeds = seeds
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  connected(): Broker[] {
    return [...this.#byAddress.values()].filter(each => this.isReady(each))
  }

  /** kafkajs calls a broker connected before it knows the versions of its requests. */
  isReady(broker: Broker): boolean {
    return this.#ready.has(broker) && broker.isConnected() && !this.#connecting.has(broker)
  }

  async connect(broker: Broker): Promise<void> {
    if (this.isReady(broker)) return
    await this.#connecting.run(broker, () => broker.connect())
    this.#ready.add(broker)
  }

  /** For what any broker can answer. They take turns, because one that is cut off from the cluster goes on answering
   *  with what it knew. The seeds come last, for a cluster whose addresses have all changed. */
  askAny<T>(question: (broker: Broker) => Promise<T>): Promise<T> {
    const listed = Object.values(this.listed)
    const known = listed.length > 0 ? listed : this.connected()
    const inTurn = (brokers: Broker[]) =>
      brokers
        .toSorted((one, other) => this.#askedMs.get(one)! - this.#askedMs.get(other)!)
        .map(broker => () => this.#ask(broker, question))
    const askSeeds = async (): Promise<T> => {
      const others = (await this.#seeds()).map(each => this.#at(each)).filter(each => !known.includes(each))
      if (others.length === 0) throw new BrokerNotFound('No broker responds')
      return firstOf(inTurn(others))
    }
    return firstOf([...inTurn(known), askSeeds])
  }

  async #ask<T>(broker: Broker, question: (broker: Broker) => Promise<T>): Promise<T> {
    this.#askedMs.set(broker, Number.POSITIVE_INFINITY)
    try {
      await this.connect(broker)
      return await question(broker)
    } finally {
      this.#askedMs.set(broker, performance.now())
    }
  }

  /** Leaves the brokers that the cluster has left. One that stops in order gets a moment for its last responses. */
  list(brokers: Metadata['brokers']): void {
    const gone = new Set(Object.values(this.listed))
    this.listed = {}
    for (const { nodeId, ...address } of brokers) {
      this.listed[nodeId] = Object.assign(this.#at(address), { nodeId })
      gone.delete(this.listed[nodeId])
    }
    for (const { connectionPool } of gone) {
      this.#byAddress.delete(nameOf(connectionPool))
      void within(SILENCE_MS, connectionPool.idle()).then(() => connectionPool.close())
    }
  }

  #at(address: Address): Broker {
    if (this.#isClosed) throw new kafkajs.KafkaJSNonRetriableError('The client has disconnected')
    const known = this.#byAddress.get(nameOf(address))
    if (known !== undefined) return known
    const broker = this.#create({ host: address.host, port: address.port })
    this.#byAddress.set(nameOf(address), broker)
    this.#askedMs.set(broker, 0)
    return broker
  }

  idle(): Promise<unknown> {
    return Promise.all(Array.from(this.#byAddress.values(), each => each.connectionPool.idle()))
  }

  close(): Promise<unknown> {
    this.#isClosed = true
    return Promise.all(Array.from(this.#byAddress.values(), each => each.connectionPool.close()))
  }
}
