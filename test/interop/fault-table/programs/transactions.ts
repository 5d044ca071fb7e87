// Programs that write records and offsets in transactions, with both transaction protocols.
import { TRANSACTIONAL_ERRORS } from '../faults.ts'
import type { Program, Stage } from '../stage.ts'
import { messagesOf, TOPIC, valuesOf } from '../witness.ts'

type Ending = 'commit' | 'abort'

const OFFSETS = [{ topic: TOPIC, partitions: [{ partition: 0, offset: '1' }] }]

const transacting =
  (ending: Ending, { isNew = false } = {}) =>
  async (stage: Stage): Promise<void> => {
    await stage.witness.startCoordinator('group')
    await stage.witness.startCoordinator('transaction')
    const producer = stage.kafka().producer({ transactionalId: 'shop', idempotent: true, maxInFlightRequests: 1 })
    /** What the application has been told about each transaction, whose name is also the id of a group. */
    const told = new Map<string, Ending | 'unknown'>()
    let isConnected = false
    const transact = async (name: string, wanted: Ending, meanwhile?: Promise<void>): Promise<void> => {
      if (!isConnected) await producer.connect()
      isConnected = true
      const transaction = await producer.transaction()
      const end = async (how: Ending): Promise<void> => {
        if (how === 'commit') told.set(name, 'unknown')
        await transaction[how]()
        told.set(name, how)
      }
      told.set(name, 'abort')
      try {
        for (const message of messagesOf(name)) {
          await transaction.send({ topic: TOPIC, messages: [message] })
          await meanwhile
        }
        await transaction.sendOffsets({ consumerGroupId: name, topics: OFFSETS })
        await end(wanted)
      } catch (error) {
        await end('abort').catch(() => {})
        throw error
      }
    }
    if (!isNew) await transact('1', 'commit')
    await stage.pause(100)
    await stage.underFault(() => transact('2', ending))
    await stage.afterwards(async () => {
      // A late request arrives within a transaction that ends the other way.
      await transact('3', ending === 'commit' ? 'abort' : 'commit', stage.lateRequest)
      await transact('4', 'commit')
    })
    await stage.disconnect(producer)
    await checkAtomicity(stage, told)
  }

async function checkAtomicity(stage: Stage, told: ReadonlyMap<string, Ending | 'unknown'>): Promise<void> {
  const stored = await stage.witness.read()
  stage.defectIf(new Set(stored).size < stored.length, 'duplicated despite idempotence')
  for (const [name, ending] of told) {
    const [offset] = await stage.witness.offsetsOf(name)
    const parts = [...valuesOf(name).map(each => stored.includes(each)), offset === 1]
    if (new Set(parts).size > 1) stage.defectIf(true, 'torn')
    else if (parts[0]) stage.defectIf(ending === 'abort', 'committed after abort')
    else stage.defectIf(ending === 'commit', 'lost')
  }
}

const PROGRAMS: readonly Program[] = [
  { name: 'first transaction', targets: /^Find|^Init|^Metadata/, run: transacting('commit', { isNew: true }) },
  { name: 'commit', run: transacting('commit') },
  { name: 'abort', targets: /^EndTxn|^Init/, run: transacting('abort') }
]

export const TRANSACTIONS: readonly Program[] = [
  ...PROGRAMS,
  ...PROGRAMS.slice(1).map(each => ({ ...each, name: `${each.name} before KIP-890`, hidesTransactionVersion: true }))
].map(each => ({ ...each, errors: TRANSACTIONAL_ERRORS }))
