// What doctor, cluster and the console say about a full disk, an expired certificate, a hanging transaction and dead
// letters.
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'tap'
import { connect } from '../../../clients/connection.ts'
import { producerOn } from '../../broker/transactions/fixture.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { run } from '../commands/command-process.ts'
import { startConsole, startProcess } from '../console/console-process.ts'
import { ADMIN, securedSettings } from '../console/secured-console.ts'
import { QUEUE_SETTINGS, Stage } from '../queue/stage.ts'
import { allAreContent, allBeginWith } from './scene.ts'

test('a disk is full', longOnly, async t => {
  const { bootstrap, address } = await startConsole(t, [`moldau.disk.reserve.bytes=${2 ** 50}`])
  const { doctor } = await allBeginWith(
    t,
    { bootstrap, console: address },
    /problem the disk of broker 1 is full, so it accepts no records: .*\n-> enlarge the disk.*never delete files/
  )
  t.equal(doctor.code, 1)
  t.notMatch(doctor.text, /no disk/)
})

test('a certificate has expired', longOnly, async t => {
  const { authority, renew, settings } = await securedSettings()
  await renew(-1)
  const { bootstrap, address } = await startProcess(t, settings)
  const trust = settings.find(each => each.startsWith('ssl.truststore.location=')) as string
  const file = join(dirname(trust.slice(trust.indexOf('=') + 1)), 'admin.properties')
  const login = ['sasl.mechanism=SCRAM-SHA-512', 'sasl.username=admin', 'sasl.password=admin-password']
  const lines = ['security.protocol=SASL_SSL', 'ssl.truststore.type=PEM', trust.replaceAll('\\', '/'), ...login]
  writeFileSync(file, lines.join('\n'))
  const viewpoint = {
    bootstrap,
    console: address,
    flags: ['--config', file],
    login: { ...ADMIN, ca: authority.certificate }
  }
  const { overview } = await allBeginWith(t, viewpoint, /.*certificate.* has expired.*\s.*replace the certificate/)
  t.strictSame(
    overview.old.map(each => each.readAtMs),
    [null, null, null],
    'no figure is made up'
  )
  await renew(100)
  await allAreContent(viewpoint)
})

test('a transaction hangs', longOnly, async t => {
  const settings = ['transaction.partition.verification.enable=false', 'transaction.state.log.num.partitions=1']
  const { bootstrap, address } = await startConsole(t, settings)
  const viewpoint = { bootstrap, console: address }
  await run(viewpoint, ['topic', 'create', 'orders'])
  const producer = await producerOn(
    { connect: () => connect('localhost', Number(bootstrap.split(':')[1])) },
    'faulty',
    0
  )
  await producer.produce('orders', 'hanging')
  const { doctor } = await allBeginWith(t, viewpoint, /problem a transaction of faulty .* is hanging.*\n->.*abort/)
  const advised = /moldau (transaction abort .*)/.exec(doctor.text)?.[1] ?? ''
  shows(t, await run(viewpoint, advised.split(' ')), { code: 0 })
  t.match((await run(viewpoint, ['doctor', '--patience', '30s'])).out, /^ok /, 'the advice has helped')
})

test('dead letters pile up', longOnly, async t => {
  const { bootstrap, address } = await startConsole(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  const viewpoint = { bootstrap, console: address }
  await Stage.use(bootstrap, 'jobs', async stage => {
    await stage.fill(['a', 'b', 'c'])
    await run(viewpoint, ['group', 'configure', 'jobs', '--dead-letters'])
    await stage.take(3, 'reject')
  })
  const { doctor } = await allBeginWith(
    t,
    viewpoint,
    /warning 3 dead letters wait in dlq\.jobs, .* group jobs .*\n-> 'moldau group redrive jobs --dry-run' shows them/
  )
  t.equal(doctor.code, 0)
  await run(viewpoint, ['group', 'redrive', 'jobs'])
  t.notMatch((await run(viewpoint, ['doctor', '--patience', '30s'])).out, /dead letters/)
})
