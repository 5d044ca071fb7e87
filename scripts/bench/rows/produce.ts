// Benchmark rows with Produce requests: large batches in several shapes, small requests, fixed rates, and the
// idempotent producer. The error codes of every response are checked.
import { decodeResponse } from '../../../protocol/frame.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { Codec } from '../../../protocol/records/compression.ts'
import { type Lane, LanePool, paced, saturate, type Tally } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, ClusterAdmin, untilDone } from '../client/preparation.ts'
import { batchOf, PRODUCE_VERSION, placesOf, produceFrame, SequencePatch, Slot } from '../client/request.ts'
import type { Outcome, Scene, Stage } from '../workload.ts'

export interface ProduceShape {
  readonly partitions: number
  readonly recordBytes: number
  readonly recordsPerBatch: number
  readonly connections: number
  /** Number of requests in flight on one connection. */
  readonly depth: number
  readonly codec?: Codec
  /** Number of requests per second. If no rate is given, the next request is sent as soon as a response has come. */
  readonly perSecond?: number
}

export const large = { recordBytes: 1024, connections: 4, depth: 5, partitions: 1 } as const
export const in64k = { ...large, recordsPerBatch: 62 } as const
export const in16k = { ...large, recordsPerBatch: 15 } as const
export const single = { ...large, recordBytes: 100, recordsPerBatch: 1, connections: 16 } as const

/** Throws unless every partition accepted its records. */
export function checkProduced(frame: Buffer, partitions = 1): number {
  const { body } = decodeResponse(produce, PRODUCE_VERSION, frame)
  let seen = 0
  let baseOffset = -1
  for (const { partitionResponses } of body.responses) {
    for (const each of partitionResponses) {
      if (each.errorCode !== 0)
        throw new Error(`produce failed with error ${each.errorCode} ${each.errorMessage ?? ''}`)
      baseOffset = each.baseOffset
      seen++
    }
  }
  if (seen !== partitions) throw new Error(`${seen} partitions answered instead of ${partitions}`)
  return baseOffset
}

/** Holds an equal number of connections to each leader. Requests for a partition always go to its leader. */
export class Connections {
  readonly all: Pipe[] = []
  readonly #of = new Map<string, Pipe[]>()

  static async open(addresses: readonly string[], each: number, keep?: number): Promise<Connections> {
    const made = new Connections()
    for (const address of new Set(addresses)) {
      const pipes = await Promise.all(Array.from({ length: each }, () => Pipe.open(address, keep)))
      made.#of.set(address, pipes)
      made.all.push(...pipes)
    }
    return made
  }

  to(address: string): readonly Pipe[] {
    return this.#of.get(address) as Pipe[]
  }

  get addresses(): readonly string[] {
    return [...this.#of.keys()]
  }

  close(): void {
    for (const each of this.all) each.close()
  }
}

/** Repeats a request until the records are accepted. A topic may be reported as created before its partitions have
 *  leaders. */
export async function untilAccepted(pipe: Pipe, frame: Buffer, limitMs?: number): Promise<number> {
  const attempt = async () => {
    const answer = await new Promise<Buffer>(done => pipe.send([frame], each => done(Buffer.from(each))))
    try {
      return checkProduced(answer)
    } catch {
      return null
    }
  }
  return await untilDone('the first produce to a partition', attempt, limitMs)
}

type BatchSize = Pick<ProduceShape, 'recordsPerBatch' | 'recordBytes'>

export class ProduceLane implements Lane {
  readonly pipe: Pipe
  readonly #frames: readonly Buffer[]
  readonly #shape: BatchSize
  readonly #slot = new Slot()
  #turn: { next: number }

  /** `turn` is a request counter. Lanes with the same frames share the counter, so that they send the frames
   *  round-robin. */
  constructor(pipe: Pipe, frames: readonly Buffer[], shape: BatchSize, turn: { next: number }) {
    this.pipe = pipe
    this.#frames = frames
    this.#shape = shape
    this.#turn = turn
  }

  next(): readonly Buffer[] {
    return this.#slot.of(this.#frames[this.#turn.next++ % this.#frames.length]!)
  }

  check(frame: Buffer, _size: number, tally: Tally): void {
    this.#slot.check(frame)
    checkProduced(frame)
    tally.records += this.#shape.recordsPerBatch
    tally.bytes += this.#shape.recordsPerBatch * this.#shape.recordBytes
  }
}

export async function setUpProduce(scene: Scene, shape: ProduceShape): Promise<Stage> {
  const batch = batchOf(shape)
  if (scene.isFloor) {
    const pipes = await Promise.all(Array.from({ length: shape.connections }, () => Pipe.open(scene.bootstrap)))
    const frame = produceFrame('floor', [0], 0, batch)
    return scene.isAnswering ? answeredByFloor(pipes, frame, shape) : firehose(pipes, frame, shape)
  }
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(shape.partitions, scene.configs)
  const connections = await Connections.open(topic.leaders, shape.connections)
  const frames = topic.leaders.map((_, index) => produceFrame(topic.name, [index], -1, batch))
  for (const [index, frame] of frames.entries()) {
    await untilAccepted(connections.to(topic.leaders[index]!)[0]!, frame)
  }
  const close = async () => {
    connections.close()
    await cluster.deleteTopics([topic.name])
    cluster.close()
  }
  const groups = connections.addresses.map(address => ({
    pipes: connections.to(address),
    frames: frames.filter((_, index) => topic.leaders[index] === address),
    turn: { next: 0 }
  }))
  if (shape.perSecond !== undefined) {
    const pools = groups.flatMap(({ pipes, frames, turn }) =>
      pipes.map((pipe, index) => {
        // Each connection always produces to the same partitions, as a real client does.
        const own = frames.filter((_, n) => n % pipes.length === index)
        return new LanePool(() => new ProduceLane(pipe, own.length > 0 ? own : frames, shape, turn))
      })
    )
    const perSecond = shape.perSecond
    return { measure: seconds => paced(pools, perSecond, seconds), close }
  }
  const lanes = groups.flatMap(({ pipes, frames, turn }) =>
    pipes.flatMap(pipe => Array.from({ length: shape.depth }, () => new ProduceLane(pipe, frames, shape, turn)))
  )
  return { measure: seconds => saturate(lanes, seconds), close }
}

/** Keeps as many requests in flight as a broker gets. */
function answeredByFloor(pipes: readonly Pipe[], frame: Buffer, shape: ProduceShape): Stage {
  const laneOn = (pipe: Pipe): Lane => {
    const slot = new Slot()
    const check = (_frame: Buffer, _size: number, tally: Tally) => {
      tally.records += shape.recordsPerBatch
      tally.bytes += shape.recordsPerBatch * shape.recordBytes
    }
    return { pipe, next: () => slot.of(frame), check }
  }
  const lanes = pipes.flatMap(pipe => Array.from({ length: shape.depth }, () => laneOn(pipe)))
  return { measure: seconds => saturate(lanes, seconds), close: async () => {} }
}

/** For a floor that does not answer. Sends as fast as the operating system accepts the bytes. */
function firehose(pipes: readonly Pipe[], frame: Buffer, shape: ProduceShape): Stage {
  const measure = async (seconds: number): Promise<Outcome> => {
    const wireBefore = pipes.reduce((sum, each) => sum + each.sentBytes, 0)
    const startedMs = performance.now()
    const requests = await pour(pipes, frame, startedMs + seconds * 1000, shape.depth)
    const took = (performance.now() - startedMs) / 1000
    const wireBytes = pipes.reduce((sum, each) => sum + each.sentBytes, 0) - wireBefore
    const records = requests * shape.recordsPerBatch
    return { seconds: took, requests, records, bytes: records * shape.recordBytes, wireBytes, latency: null }
  }
  return { measure, close: async () => {} }
}

/** Sends requests that get no response. Each connection always has `depth` writes in progress. Returns the number of
 *  requests. */
async function pour(pipes: readonly Pipe[], frame: Buffer, endMs: number, depth: number) {
  let requests = 0
  const one = (pipe: Pipe): Promise<void> =>
    new Promise(resolve => {
      const again = () => {
        if (performance.now() >= endMs) return resolve()
        requests++
        pipe.write([frame], again)
      }
      again()
    })
  await Promise.all(pipes.flatMap(pipe => Array.from({ length: depth }, () => one(pipe))))
  return requests
}

class IdempotentLane implements Lane {
  readonly pipe: Pipe
  readonly #frame: Buffer
  readonly #places: readonly number[]
  readonly #patch: SequencePatch
  readonly #sequences: number[]
  readonly #shape: ProduceShape
  readonly #slot = new Slot()

  /** `sequences` contains the next sequence of each partition. All lanes of one producer share this array. */
  constructor(pipe: Pipe, made: { frame: Buffer; batch: Buffer }, sequences: number[], shape: ProduceShape) {
    this.pipe = pipe
    this.#frame = Buffer.from(made.frame)
    this.#places = placesOf(made.frame, made.batch, sequences.length)
    this.#patch = new SequencePatch(made.batch, shape.recordsPerBatch)
    this.#sequences = sequences
    this.#shape = shape
  }

  next(): readonly Buffer[] {
    for (const [index, at] of this.#places.entries()) {
      this.#sequences[index] = this.#patch.put(this.#frame, at, this.#sequences[index]!)
    }
    return this.#slot.of(this.#frame, true)
  }

  check(frame: Buffer, _size: number, tally: Tally): void {
    this.#slot.check(frame)
    checkProduced(frame, this.#places.length)
    const records = this.#places.length * this.#shape.recordsPerBatch
    tally.records += records
    tally.bytes += records * this.#shape.recordBytes
  }
}

/** Sets up one producer that sends large batches as Kafka's Java client does. Each request to a leader has one batch
 *  for each partition that this broker leads. */
export async function setUpIdempotent(scene: Scene, shape: ProduceShape): Promise<Stage> {
  if (scene.isFloor) return await setUpProduce(scene, { ...shape, connections: 1 })
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const topic = await cluster.createTopic(shape.partitions, scene.configs)
  const connections = await Connections.open(topic.leaders, 1)
  const producer = await untilDone('a producer id', async () => {
    const given = await ask(cluster.pipe, initProducerId, 2, { transactionalId: null, transactionTimeoutMs: 60_000 })
    return given.errorCode === 0 ? given : null
  })
  const plain = batchOf({ ...shape, recordsPerBatch: 1 })
  for (const [index, address] of topic.leaders.entries()) {
    await untilAccepted(connections.to(address)[0]!, produceFrame(topic.name, [index], -1, plain))
  }
  const { producerId, producerEpoch } = producer
  const batch = batchOf({ ...shape, producerId, producerEpoch })
  const lanes = connections.addresses.flatMap(address => {
    const led = topic.leaders.flatMap((leader, index) => (leader === address ? [index] : []))
    const made = { frame: produceFrame(topic.name, led, -1, batch), batch }
    const sequences = led.map(() => 0)
    const pipe = connections.to(address)[0]!
    return Array.from({ length: shape.depth }, () => new IdempotentLane(pipe, made, sequences, shape))
  })
  const close = async () => {
    connections.close()
    await cluster.deleteTopics([topic.name])
    cluster.close()
  }
  return { measure: seconds => saturate(lanes, seconds), close }
}
