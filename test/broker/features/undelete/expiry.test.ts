// Records that have expired while their topic was deleted: the undelete names them beforehand, and can keep them.
import { type Test, test } from 'tap'
import { run } from '../../../clients/commands/command-process.ts'
import { startOnTerminal } from '../../../clients/commands/terminal.ts'
import { startBroker } from '../../../harness/brokers.ts'
import { shows } from '../../../harness/shows.ts'

/** Offsets 0 and 1 are 65 minutes old, offset 2 is 20 minutes old, and the topic keeps records for an hour. */
async function deletedTopic(t: Test) {
  const broker = await startBroker()
  t.teardown(() => broker.stop())
  const moldau = (line: string, input = '') => run(broker, line.split(' '), input)
  const line = (ageMs: number) => `${JSON.stringify({ timestamp: Date.now() - ageMs, value: 'click' })}\n`
  await moldau('topic create clicks -p 1 -s retention.ms=3600000 -s segment.ms=60000')
  await moldau('produce clicks --json', line(45 * 60_000).repeat(2))
  await moldau('produce clicks --json', line(0))
  await moldau('topic delete clicks')
  await broker.advance('20m')
  const offsets = async () => {
    await broker.advance(0)
    return (await broker.records('clicks')).map(each => each.offset)
  }
  return { moldau, offsets, broker }
}

const EXPIRED = /missing: partition 0 of the recovered topic, 2 offsets from 0 on: expired; see --keep-expired/

test('the dry run and the undelete name exactly the records that retention then deletes', async t => {
  const { moldau, offsets } = await deletedTopic(t)
  shows(t, await moldau('topic undelete clicks --dry-run'), { code: 0, out: EXPIRED })
  shows(t, await moldau('topic undelete clicks'), { code: 0, err: EXPIRED })
  t.strictSame(await offsets(), [2])
})

for (const flags of ['--keep-expired', '--keep-expired --replace']) {
  test(`${flags} keeps them`, async t => {
    const { moldau, offsets } = await deletedTopic(t)
    if (flags.endsWith('--replace')) await moldau('topic create clicks -p 1')
    const { out } = await moldau(`topic undelete clicks ${flags} --dry-run`)
    t.match(out, /retention.ms is set to -1/)
    t.notMatch(out, /missing/)
    shows(t, await moldau(`topic undelete clicks ${flags}`), { code: 0 })
    t.strictSame(await offsets(), [0, 1, 2])
  })
}

test('on a terminal, expired records are given up only after a yes', async t => {
  const { offsets, broker } = await deletedTopic(t)
  const answering = (answer: string) => {
    const { child, ended } = startOnTerminal(['topic', 'undelete', 'clicks'], { MOLDAU_BOOTSTRAP: broker.bootstrap })
    child.stdin.end(answer)
    return ended
  }
  shows(t, await answering('\n'), { code: 1, err: /lose its expired records\? \[y\/N\] moldau: nothing was changed/ })
  shows(t, await answering('y\n'), { code: 0, out: 'undeleted clicks\n' })
  t.strictSame(await offsets(), [2])
})

test('--keep-expired changes no setting if nothing has expired', async t => {
  const { moldau } = await deletedTopic(t)
  await moldau('topic create fresh -p 1 -s retention.ms=3600000')
  await moldau('produce fresh', 'a\n')
  await moldau('topic delete fresh')
  shows(t, await moldau('topic undelete fresh --keep-expired'), { code: 0, err: '' })
  t.match((await moldau('config get topic:fresh retention.ms')).out, /\b3600000\b/)
})
