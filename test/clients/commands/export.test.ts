// An export delivers all that was asked for, or fails and commits nothing that it has not delivered.
import { once } from 'node:events'
import { type Test, test } from 'tap'
import { PrintedPositions } from '../../../clients/commands/records/printed-positions.ts'
import { storedOffsets, storeOffsets } from '../../../clients/operations/requests/group-offsets.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { withId } from '../../../protocol/schema-formats/base/wire.ts'
import { longOnly } from '../../form.ts'
import { freePorts } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { startConsole } from '../console/console-process.ts'
import { send } from '../console/secured-console.ts'
import { brokerWith, run, start } from './command-process.ts'

/** With 1,000 bytes each, more than the reader fetches ahead. */
const MANY = 30_000

async function fill(remote: Remote, count: number, value: Buffer = Buffer.alloc(1000, 'x')): Promise<void> {
  const writer = await RecordWriter.open(remote)
  for (let index = 0; index < count; index++) await writer.write({ topic: 'sales', key: null, value })
  await writer.flush()
}

async function brokerWithSales(t: Test, count: number) {
  const { broker, remote } = await brokerWith(t, { sales: 1 })
  await fill(remote, count)
  const script = `kafka-script kafka-console-consumer --bootstrap-server ${broker.bootstrap} --topic sales`
  return {
    broker,
    remote,
    script,
    moldau: (line: string) => run(broker, line.split(' ')),
    offsetOf: async (group: string) => Number((await storedOffsets(remote, group))[0]?.offset ?? -1),
    /** Starts a command, and stops reading its output after the first part. */
    async blocked(line: string) {
      const program = start(broker, line.split(' '))
      await once(program.child.stdout, 'data')
      program.child.stdout.pause()
      return program
    }
  }
}

const countOf = (text: string): number => text.split('\n').length - 1

test('a closed pipe or Ctrl-C fails an export, and leaves its group where it began', async t => {
  const { script, offsetOf, blocked } = await brokerWithSales(t, 3000)
  const lines = [
    'consume sales --exit',
    'consume sales --from start -n 3000',
    `${script} --from-beginning --timeout-ms 60000`
  ]
  for (const [index, line] of lines.entries()) {
    const piped = await blocked(`${line} --group piped-${index}`)
    piped.child.stdout.destroy()
    shows(t, await piped.ended, { code: 1, err: /was not moved/ }, line)
    const interrupted = await blocked(`${line} --group interrupted-${index}`)
    interrupted.child.kill('SIGINT')
    await interrupted.logs(/was not moved/)
    interrupted.child.stdout.resume()
    shows(t, await interrupted.ended, { code: 130 }, line)
    t.strictSame([await offsetOf(`piped-${index}`), await offsetOf(`interrupted-${index}`)], [0, 0], line)
  }
  const plain = await blocked('consume sales --exit')
  plain.child.stdout.destroy()
  shows(t, await plain.ended, { code: 1, err: '' })
})

test('a follower takes back the commits of what a closed pipe may have lost', async t => {
  const { broker, remote, offsetOf } = await brokerWithSales(t, 1000)
  const follower = start(broker, ['consume', 'sales', '--from', 'start', '-g', 'g'])
  await until(async () => (await offsetOf('g')) === 1000)
  follower.child.stdout.destroy()
  await fill(remote, 1)
  await follower.ended
  const offset = await offsetOf('g')
  t.ok(offset > 0 && offset < 800, `the group is at ${offset}`)
})

test('the unread positions are those of the last bytes, and of this generation', t => {
  const at = (partition: number, offset: number) => ({ topic: 'sales', partition, offset })
  const positions = new PrintedPositions(100)
  positions.assign([at(0, 10), at(1, 20)])
  positions.advance(at(0, 11), 50)
  positions.advance(at(1, 25), 120)
  positions.advance(at(0, 12), 149)
  t.strictSame(positions.firstUnread(), [at(0, 10), at(1, 20)])
  positions.advance(at(1, 26), 150)
  t.strictSame(positions.firstUnread(), [at(1, 20), at(0, 11)])
  positions.assign([at(1, 26)])
  t.strictSame(positions.firstUnread(), [])
  t.end()
})

test('records that were deleted before an export fail it until that is accepted', async t => {
  const { script, moldau, offsetOf } = await brokerWithSales(t, 10)
  for (const group of ['behind', 'script']) await moldau(`consume sales -g ${group} --exit -n 2`)
  await moldau('consume sales -g ahead --exit -n 7')
  await moldau('topic trim sales --before 6')
  const outcome = async (line: string) => {
    const { code, out, err } = await moldau(line)
    return [code, countOf(out), /offsets 2 to 5 of sales:0/.test(err)]
  }
  for (const line of ['--from 2', '-g behind', '-g new --from 2']) {
    for (const attempt of ['first', 'second']) {
      t.strictSame(await outcome(`consume sales --exit ${line}`), [1, 4, true], `${line}, ${attempt} attempt`)
    }
    t.strictSame(await outcome(`consume sales --exit ${line} --allow-missing`), [0, 4, true], line)
  }
  t.strictSame(await outcome('consume sales --exit -g ahead --from 2'), [0, 3, false], '--from does not apply')
  const consume = `${script} --group script --max-messages 4`
  t.strictSame([await outcome(consume), await offsetOf('script')], [[1, 4, true], 2])
  t.strictSame(await outcome(`${consume} --command-property auto.offset.reset=earliest`), [0, 4, true])
  t.strictSame(await Promise.all(['behind', 'new', 'ahead', 'script'].map(offsetOf)), [10, 10, 10, 10])
  const replay = 'replay sales --from 2 --into copy --create'
  shows(t, await moldau(replay), { code: 1, err: /^moldau: .*offsets 2 to 5.*--allow-missing accepts that\n$/ })
  shows(t, await moldau(`${replay} --allow-missing`), { code: 0, err: /created copy.*4 records copied/s })
})

test('records that are deleted during an export fail it', longOnly, async t => {
  const { broker, moldau, offsetOf, blocked } = await brokerWithSales(t, MANY)
  const exports = [await blocked('consume sales --exit'), await blocked('consume sales --exit -g g')]
  const replay = start(broker, 'replay sales --from start --into copy --create --rate 1000/s'.split(' '))
  await replay.logs(/created copy/)
  await moldau(`topic trim sales --before ${MANY - 1}`)
  for (const { child } of exports) child.stdout.resume()
  for (const each of [...exports, replay]) shows(t, await each.ended, { code: 1, err: /have been deleted/ })
  t.equal(await offsetOf('g'), 0)
})

test('a rebalance during an export repeats nothing, and does not lose its commit', longOnly, async t => {
  const { broker, moldau, offsetOf, blocked } = await brokerWithSales(t, 3000)
  await moldau('topic create other')
  const exporting = await blocked('consume sales --exit -g g')
  const other = start(broker, ['consume', 'other', '-g', 'g'])
  await until(async () => /PreparingRebalance/.test((await moldau('group describe g -o json')).out))
  exporting.child.stdout.resume()
  const { code, out } = await exporting.ended
  await other.stop()
  t.strictSame([code, countOf(out), await offsetOf('g')], [0, 3000, 3000])
})

test('an export fails if a rebalance takes a partition that it has printed', longOnly, async t => {
  const { broker, remote } = await brokerWith(t, { wide: 2 })
  for (const partition of '01') await run(broker, ['produce', 'wide', '-p', partition], 'x')
  const words = 'consume wide --from start -n 3 -g g'.split(' ')
  const first = start(broker, words)
  await first.lines(2)
  const second = start(broker, words)
  shows(t, await first.ended, { code: 1, err: /has reassigned or moved wide:/ })
  await second.stop()
  t.equal((await storedOffsets(remote, 'g')).map(each => each.offset).join(), '0,0')
})

test('-n commits past a transaction marker, but not past --to', async t => {
  const { broker, remote, moldau, offsetOf } = await brokerWithSales(t, 0)
  const producer = broker.kafka().producer({ transactionalId: 'sales' })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'sales', messages: ['1', '2', '3'].map(value => ({ value })) })
  await transaction.commit()
  await producer.disconnect()
  await until(async () => countOf((await moldau('consume sales --exit')).out) === 3)
  await moldau('consume sales -g part --to 2 -n 2')
  await moldau('consume sales -g g --from start -n 3')
  t.strictSame([await offsetOf('part'), await offsetOf('g')], [2, 4])
  await moldau('topic trim sales --before 4')
  await fill(remote, 1, Buffer.from('4'))
  shows(t, await moldau('consume sales -g g -n 1'), { code: 0, out: '4\n' })
})

test('an export fails if its group is beyond the end of the log', async t => {
  const { remote, moldau } = await brokerWithSales(t, 3)
  await storeOffsets(remote, 'g', [{ topic: 'sales', partition: 0, offset: 7n, metadata: '' }])
  shows(t, await moldau('consume sales --exit -g g'), { code: 1, err: /at offset 7 of sales:0, which ends at 3/ })
})

test('an export that needs a schema fails while the registry is down', longOnly, async t => {
  const { remote, moldau } = await brokerWithSales(t, 0)
  await fill(remote, 1, withId(1, Buffer.of(2)))
  const [port] = await freePorts(1)
  const consume = `consume sales --exit --registry http://127.0.0.1:${port}`
  for (const flags of ['--decode', '--filter value.id=1']) {
    shows(t, await moldau(`${consume} ${flags}`), { code: 1, out: '', err: /a schema that cannot be fetched/ }, flags)
  }
  shows(t, await moldau(`${consume} -o json`), { code: 0, out: /"offset":0/ })
})

test('downloads and replays over HTTP refuse a range with deleted records', async t => {
  const broker = await startConsole(t)
  await run(broker, ['topic', 'create', 'sales', '-p', '1'])
  await fill(broker.remote, 10)
  await run(broker, ['topic', 'trim', 'sales', '--before', '6'])
  const refused = { status: 422, text: /allowMissing accepts that/ }
  for (const query of ['from=2', 'range=0@2-10']) {
    const request = `GET /api/topics/sales/records/export?${query}`
    shows(t, await send(broker.address, {}, request), refused)
    shows(t, await send(broker.address, {}, `${request}&allowMissing=true`), { status: 200, text: /"records":4/ })
  }
  const replay = { topic: 'sales', into: 'sales', from: '2' }
  shows(t, await send(broker.address, {}, 'POST /api/replays', replay), refused)
  shows(t, await send(broker.address, {}, 'POST /api/replays', { ...replay, allowMissing: true }), {
    status: 200,
    text: /offsets 2 to 5/
  })
})
