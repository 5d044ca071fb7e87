// Programs that send records outside of transactions.
import { IDEMPOTENT_ERRORS } from '../faults.ts'
import type { Program, Stage } from '../stage.ts'
import { messagesOf, PARTITIONS, TOPIC, valuesOf } from '../witness.ts'
import { kafkaWith, type Login, SESSION_MS, WITH_LOGIN } from './logins.ts'

interface Options {
  readonly idempotent?: boolean
  readonly acks?: number
  readonly login?: Login
  /** What happens between a first send and the fault. Without it, the fault also meets `connect()`. */
  readonly before?: (stage: Stage) => Promise<void>
}

const sending =
  ({ idempotent = false, acks = -1, login, before }: Options) =>
  async (stage: Stage): Promise<void> => {
    const createPartitioner = () => stage.callback('partitioner', stage.library.Partitioners.DefaultPartitioner())
    const producer = kafkaWith(stage, login).producer({ idempotent, createPartitioner })
    stage.listenTo(producer)
    const confirmed: string[] = []
    let isConnected = false
    const send = async (name: string): Promise<void> => {
      if (!isConnected) await producer.connect()
      isConnected = true
      await producer.send({
        topic: TOPIC,
        acks,
        compression: stage.library.CompressionTypes.Snappy,
        messages: messagesOf(name)
      })
      confirmed.push(name)
    }
    if (before !== undefined) {
      await send('1')
      await before(stage)
    }
    await stage.underFault(async () => {
      await send('2')
      await stage.pause(1000)
      await send('3')
      await stage.pause(100)
    })
    await stage.afterwards(() => send('4'))
    await stage.disconnect(producer)

    const stored = await stage.witness.read()
    // With acks=0, one error may cost the send that meets it, but no later one.
    const isOneError = stage.fault?.error !== undefined && stage.fault.duration === 'once'
    const mayDrop = (name: string): boolean => acks === 0 && (name === '2' || !isOneError)
    for (const name of confirmed)
      stage.defectIf(
        valuesOf(name).some(each => !stored.includes(each)),
        mayDrop(name) ? `send ${name} dropped` : 'lost'
      )
    stage.defectIf(new Set(stored).size < stored.length, idempotent ? 'duplicated despite idempotence' : 'duplicated')
    for (const partition of PARTITIONS) {
      const values = [...new Set(stored)].filter(each => each.endsWith(`/${partition}`))
      stage.defectIf(values.join() !== values.toSorted().join(), 'reordered')
    }
  }

const idle = (stage: Stage) => stage.pause(100)
const restart = (stage: Stage) => stage.restartBroker()
const expiry = (stage: Stage) => stage.pause(SESSION_MS)
const NOT_PRODUCE = /^(?!Produce)/

export const PRODUCERS: readonly Program[] = [
  { name: 'new producer', targets: NOT_PRODUCE, run: sending({}) },
  { name: 'producer', run: sending({ before: idle }) },
  { name: 'reconnecting producer', targets: NOT_PRODUCE, run: sending({ before: restart }) },
  { name: 'new idempotent producer', targets: /^Init|^Metadata/, run: sending({ idempotent: true }) },
  { name: 'idempotent producer', errors: IDEMPOTENT_ERRORS, run: sending({ idempotent: true, before: idle }) },
  { name: 'acks 0 producer', run: sending({ acks: 0, before: idle }) },
  { name: 'new producer with token', ...WITH_LOGIN, run: sending({ login: 'token' }) },
  { name: 'producer with token', ...WITH_LOGIN, run: sending({ login: 'token', before: expiry }) },
  { name: 'new producer with plug-in', ...WITH_LOGIN, run: sending({ login: 'plug-in' }) }
]
