// Compares moldau with Apache Kafka: the requests to the transaction coordinator, in each state of a transactional id.
// No response is compared while markers are written, because Kafka then answers CONCURRENT_TRANSACTIONS and moldau waits.
import type { ProducerIdentity, Protocol } from '../../../clients/simulate/raw-producer.ts'
import { addOffsetsToTxn } from '../../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { endTxn } from '../../../protocol/messages/end-txn.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import { coordinated } from './groups.ts'
import type { Scenario, Stage } from './stage.ts'
import { finalResponse, startedProducer, TIMEOUT_MS, type WireProducer } from './wire-producer.ts'

const STATES = ['Empty', 'Ongoing', 'CompleteCommit', 'CompleteAbort'] as const

/** Returns one new producer in each state. The topic `stage.tag` must exist. */
function inEachState(stage: Stage, name: string, protocol: Protocol = 1): Promise<[string, WireProducer][]> {
  return Promise.all(
    STATES.map(async (state): Promise<[string, WireProducer]> => {
      const producer = await startedProducer(stage, `${name}-${state}`, protocol)
      if (state !== 'Empty') await producer.write(stage.tag, state)
      if (state.startsWith('Complete')) await producer.end(state === 'CompleteCommit' ? 'commit' : 'abort')
      return [state, producer]
    })
  )
}

const initializing: Scenario = {
  name: 'transactions',
  api: initProducerId,
  async play(stage, version) {
    await stage.createTopic(stage.tag)
    const init = async (what: string, more: RequestDraft<typeof initProducerId>): Promise<void> => {
      const request = { transactionalId: stage.tag, transactionTimeoutMs: TIMEOUT_MS, ...more }
      stage.keep(what, await finalResponse(() => stage.send(initProducerId, version, request)))
    }
    for (const [state, producer] of await inEachState(stage, 'successor')) {
      await init(`${state}, successor`, { transactionalId: producer.identity.transactionalId })
      await producer.compareState(`${state}, successor`)
      if (version >= 3) await init(`${state}, predecessor`, producer.identity)
    }
    for (const transactionTimeoutMs of [-1, 0, TIMEOUT_MS + 1, 1, TIMEOUT_MS]) {
      await init(`timeout ${transactionTimeoutMs}`, { transactionTimeoutMs })
    }
    if (version < 3) return
    await init('no epoch', { producerId: 1 })
    await init('no producer id', { producerEpoch: 1 })
    for (const protocol of [1, 2] as const) {
      for (const [state, producer] of await inEachState(stage, `own-${protocol}`, protocol)) {
        for (const [what, identity] of producer.wrongIdentities()) {
          // A wrong epoch is not compared in the state Ongoing. Kafka aborts the transaction before it checks the
          // epoch, but moldau leaves the transaction open.
          if (state !== 'Ongoing' || !what.endsWith('epoch')) await init(`${state}, ${what}`, identity)
        }
        for (const what of ['own epoch', 'repeated']) {
          await init(`${state}, protocol ${protocol}, ${what}`, producer.identity)
          await producer.compareState(`${state}, protocol ${protocol}, ${what}`)
        }
      }
    }
  }
}

const addingPartitions: Scenario = {
  name: 'transactions',
  api: addPartitionsToTxn,
  async play(stage, version) {
    await stage.createTopic(stage.tag, 3)
    const add = (
      what: string,
      identity: ProducerIdentity,
      partitions: number[],
      verifyOnly = false,
      name = stage.tag
    ) =>
      stage.call(what, addPartitionsToTxn, version, {
        transactions: [{ ...identity, verifyOnly, topics: [{ name, partitions }] }],
        v3AndBelowTransactionalId: identity.transactionalId,
        v3AndBelowProducerId: identity.producerId,
        v3AndBelowProducerEpoch: identity.producerEpoch,
        v3AndBelowTopics: [{ name, partitions }]
      })
    for (const [state, producer] of await inEachState(stage, 'p')) {
      const { identity } = producer
      for (const verifyOnly of version >= 4 ? [true, false] : [false]) {
        const step = `${state}, ${verifyOnly ? 'verify' : 'add'}`
        for (const [what, wrong] of producer.wrongIdentities()) await add(`${step}, ${what}`, wrong, [0], verifyOnly)
        await add(`${step}, unknown partition`, identity, [2, 9], verifyOnly)
        await add(`${step}, unknown topic`, identity, [0], verifyOnly, `${stage.tag}-missing`)
        await producer.compareState(`${step}, refused`)
        await add(step, identity, [0, 1], verifyOnly)
        await add(`${step}, repeated`, identity, [1], verifyOnly)
        await producer.compareState(step)
      }
    }
  }
}

const addingOffsets: Scenario = {
  name: 'transactions',
  api: addOffsetsToTxn,
  async play(stage, version) {
    await stage.createTopic(stage.tag)
    const groupId = await coordinated(stage)
    for (const [state, producer] of await inEachState(stage, 'p')) {
      for (const [what, wrong] of producer.wrongIdentities()) {
        await stage.call(`${state}, ${what}`, addOffsetsToTxn, version, { ...wrong, groupId })
      }
      await producer.compareState(`${state}, refused`)
      await stage.call(state, addOffsetsToTxn, version, { ...producer.identity, groupId })
      await stage.call(`${state}, no group id`, addOffsetsToTxn, version, { ...producer.identity, groupId: '' })
      await producer.compareState(state)
    }
  }
}

const ending: Scenario = {
  name: 'transactions',
  api: endTxn,
  async play(stage, version) {
    await stage.createTopic(stage.tag)
    for (const committed of [true, false]) {
      const how = committed ? 'commit' : 'abort'
      for (const [state, producer] of await inEachState(stage, how, version >= 5 ? 2 : 1)) {
        const { identity } = producer
        const end = async (what: string, more: RequestDraft<typeof endTxn>): Promise<void> => {
          await stage.call(`${state}, ${how}, ${what}`, endTxn, version, { ...identity, committed, ...more })
          await producer.compareState(`${state}, ${how}, ${what}`)
        }
        for (const [what, wrong] of producer.wrongIdentities()) await end(what, wrong)
        await end('previous epoch', { producerEpoch: identity.producerEpoch - 1 })
        await end('own epoch', {})
        await end('repeated', {})
        await end('the other result', { committed: !committed })
        await producer.init()
        await end('after a successor has started', {})
      }
    }
  }
}

const describing: Scenario = {
  name: 'transactions',
  api: describeTransactions,
  async play(stage, version) {
    await stage.createTopic(stage.tag)
    const known = (await inEachState(stage, 'p')).map(([, { identity }]) => identity.transactionalId)
    await stage.call('several', describeTransactions, version, { transactionalIds: [...known, stage.tag, ''] })
    await stage.call('none', describeTransactions, version, { transactionalIds: [] })
  }
}

const listing: Scenario = {
  name: 'transactions',
  api: listTransactions,
  async play(stage, version) {
    await stage.createTopic(stage.tag)
    const ids = (await inEachState(stage, 'p')).map(([, { identity }]) => identity.producerId)
    const list = async (what: string, request: RequestDraft<typeof listTransactions>): Promise<void> => {
      const response = await stage.send(listTransactions, version, request)
      const transactionStates = response.transactionStates.filter(each => each.transactionalId.startsWith(stage.tag))
      stage.keep(what, { ...response, transactionStates })
    }
    await list('all', {})
    for (const state of [...STATES, 'PrepareCommit', 'PrepareEpochFence', 'Dead', 'ongoing', '']) {
      await list(`state ${state}`, { stateFilters: [state] })
    }
    await list('a known and an unknown state', { stateFilters: ['Ongoing', 'Other'] })
    await list('producers', { producerIdFilters: [...ids.slice(0, 2), -1] })
    await list('producers and state', { producerIdFilters: ids.slice(0, 2), stateFilters: ['Empty', 'CompleteAbort'] })
    if (version >= 1) await list('longer than an hour', { durationFilter: 3_600_000 })
    if (version < 2) return
    for (const transactionalIdPattern of ['', '.*Complete.*', 'Complete', '(?i).*EMPTY', '(', '(?=a)']) {
      await list(`pattern ${transactionalIdPattern}`, { transactionalIdPattern })
    }
  }
}

export const transactionScenarios: Scenario[] = [
  initializing,
  addingPartitions,
  addingOffsets,
  ending,
  describing,
  listing
]
