// The transactions of the suite `move`. Each broker ends the transactions that the previous broker has left open, and
// leaves new ones open: one to commit and one to abort, with each of the two protocols.
import assert from 'node:assert/strict'
import { ErrorCode } from '../../../protocol/errors.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { Stage } from '../differential/stage.ts'
import { finalResponse, WireProducer } from '../differential/wire-producer.ts'
import { kafkaOf, read } from '../frame/kafkajs-client.ts'
import { until } from '../frame/suite.ts'

interface Writer {
  readonly producer: WireProducer
  readonly how: 'commit' | 'abort'
  /** The name of this writer's group and of its topic. */
  readonly name: string
}

export class MovedTransactions {
  readonly #writers: Writer[] = []
  /** How many brokers have so far ended the transactions that their predecessor left open. */
  #ended = 0

  async continueOn(bootstrap: string): Promise<void> {
    const stage = new Stage(bootstrap, 'move')
    try {
      if (this.#writers.length === 0) await this.#prepare(stage)
      for (const writer of this.#writers) await this.#continue(stage, writer)
      this.#ended++
      await Promise.all(this.#writers.map(writer => this.#begin(writer)))
      await Promise.all(this.#writers.map(writer => this.#expectRecords(bootstrap, writer)))
    } finally {
      await stage.close()
    }
  }

  async #prepare(stage: Stage): Promise<void> {
    for (const protocol of [1, 2] as const) {
      for (const how of ['commit', 'abort'] as const) {
        const name = `${how}-${protocol}`
        await stage.createTopic(name, 1, { 'retention.ms': '-1' })
        const writer = { producer: await new WireProducer(stage, name, protocol).init(), how, name }
        this.#writers.push(writer)
        await stableOffsetOf(stage, name)
        await this.#begin(writer)
      }
    }
  }

  async #begin({ producer, name }: Writer): Promise<void> {
    await producer.write(name, `begun-${this.#ended}`)
    await producer.commitOffset(name, name, this.#ended)
  }

  /** Ends the open transaction, and commits another one. Together they take five offsets. */
  async #continue(stage: Stage, { producer, how, name }: Writer): Promise<void> {
    producer.stage = stage
    assert.equal(await producer.settledState(), 'Ongoing')
    assert.equal(await lastStableOffsetOf(stage, name), 5 * this.#ended)
    assert.equal(await stableOffsetOf(stage, name), 'pending')
    await producer.write(name, `continued-${this.#ended}`)
    await producer.end(how)
    assert.equal(await stableOffsetOf(stage, name), how === 'commit' ? this.#ended : -1)
    await producer.write(name, `whole-${this.#ended}`)
    await producer.end('commit')
  }

  async #expectRecords(bootstrap: string, { how, name }: Writer): Promise<void> {
    const words = how === 'commit' ? ['begun', 'continued', 'whole'] : ['whole']
    const expected = Array.from({ length: this.#ended }, (_, i) => words.map(word => `${word}-${i}`)).flat()
    const messages = await read(kafkaOf({ bootstrap }), name, expected.length)
    assert.deepEqual(
      messages.map(each => String(each.value)),
      expected
    )
  }
}

function lastStableOffsetOf(stage: Stage, name: string): Promise<number> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
  return until(`a leader of ${name}`, 60_000, async () => {
    const response = await stage.send(listOffsets, 7, { replicaId: -1, isolationLevel: 1, topics })
    const partition = response.topics[0]?.partitions[0]
    return partition?.errorCode === ErrorCode.NONE ? partition.offset : undefined
  })
}

/** Waits until the coordinator of the group is loaded. */
async function stableOffsetOf(stage: Stage, name: string): Promise<number | 'pending' | undefined> {
  const request = { groupId: name, topics: [{ name, partitionIndexes: [0] }], requireStable: true }
  const partition = (await finalResponse(() => stage.send(offsetFetch, 7, request))).topics[0]?.partitions[0]
  return partition?.errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT ? 'pending' : partition?.committedOffset
}
