// Follows the steps of a new user, from `moldau secure` to a client with ACLs and a quota, and checks the messages of
// each step.

import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { outputOf, UNHOOKED } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { isPrivate, withSlashes } from '../../systems.ts'
import { brokerWith, run, start } from './command-process.ts'

const NO_BROKER = { bootstrap: '' }

test('commands work against a broker that was set up by moldau secure', async t => {
  const directory = temporaryDirectory()
  const [port, brokerPort] = await freePorts(2)
  const file = `${directory}/server.properties`
  const admin = `${directory}/moldau-secrets/admin.properties`
  const alice = `${directory}/alice.properties`
  const withLogin = async (config: string, words: string, input = '', ...more: string[]) => {
    const ended = await run(NO_BROKER, [...words.split(' '), ...more, '--config', config], input)
    return { ...ended, out: ended.out }
  }
  writeFileSync(file, `node.id=1\nlisteners=PLAINTEXT://localhost:${port}\nlog.dirs=${withSlashes(directory)}/data\n`)
  const report = (await run(NO_BROKER, ['secure', file, '--broker-port', `${brokerPort}`, '--days', '20'])).out
  t.notMatch(report, readFileSync(`${directory}/moldau-secrets/admin.password`, 'utf8').trim())
  const broker = start(NO_BROKER, ['start', file])
  t.teardown(async () => {
    broker.child.kill('SIGKILL')
    await broker.ended
  })
  await broker.lines(1)

  await t.test('the kafkajs code printed by moldau secure works, as do the health check and moldau doctor', async t => {
    const code = `${/kafkajs:\n(.*?)\n\n/s.exec(report)?.[1]}
      const admin = kafka.admin()
      await admin.createTopics({ topics: [{ topic: 'orders' }] })
      await admin.disconnect()`
    await outputOf([...UNHOOKED, '--input-type=module', '-e', code])
    t.equal((await run(NO_BROKER, ['health', file])).out, 'broker 1 serves clients\n')
    t.match((await withLogin(admin, 'doctor')).out, /^warning the certificate CN=moldau-node of broker 1 expires in/)
  })

  await t.test('a user has exactly the permissions that its ACLs grant', async t => {
    shows(t, await withLogin(admin, 'user add alice --password-stdin --save', 'pä "ss\\\r\n', alice), { code: 0 })
    t.ok(isPrivate(alice))
    await withLogin(admin, 'acl allow alice --producer --topic ord --prefix')
    shows(t, await withLogin(alice, 'produce orders', 'x\n'), { code: 0 })
    shows(t, await withLogin(alice, 'consume orders --exit'), {
      code: 1,
      err: /^moldau: .*lacks the permission READ.*\n$/
    })
    t.match((await withLogin(alice, 'doctor')).out, /warning this user may not describe the cluster/)
    await withLogin(admin, 'acl deny alice --producer --topic orders --host 10.0.0.7')
    shows(t, await withLogin(admin, 'acl check alice --producer --topic orders --host 10.0.0.7'), {
      code: 1,
      out: /"DENY/
    })
    shows(t, await withLogin(admin, 'acl check admin --producer --topic orders'), { code: 0, out: /super.users/ })
    await withLogin(admin, 'acl remove alice --all')
    shows(t, JSON.parse((await withLogin(admin, 'acl list -o json')).out), { length: 1, 0: { permission: 'DENY' } })
  })

  await t.test('a password is replaced only on request, and the change applies to all SCRAM mechanisms', async t => {
    shows(t, await withLogin(admin, 'user add alice'), { code: 1, err: /exists; --replace/ })
    t.match((await withLogin(admin, 'user add alice --replace --mechanism SCRAM-SHA-256')).out, /: \w{32}\n$/)
    shows(t, await withLogin(alice, 'cluster'), { code: 1, err: /^moldau: authentication at .* failed.*\n$/ })
    await withLogin(admin, 'user delete alice')
    t.equal((await withLogin(admin, 'user list')).out, 'USER   MECHANISMS\nadmin  SCRAM-SHA-512\n')
  })

  await t.test('apply changes the password of the user who runs it after all else', async t => {
    const operator = `${directory}/operator.properties`
    await withLogin(admin, 'user add operator --save', '', operator)
    await withLogin(admin, 'acl allow operator --operation all --cluster --topic *')
    const users = [{ name: 'operator', passwordFile: 'operator.password' }]
    writeFileSync(`${directory}/operator.password`, 'another')
    writeFileSync(`${directory}/cluster.json`, JSON.stringify({ users, topics: [{ name: 'applied' }] }))
    shows(t, await withLogin(operator, 'apply', '', `${directory}/cluster.json`), {
      code: 0,
      out: /applied.*\nset the password of operator\napplied /
    })
  })

  await t.test('individual limits of a quota can be set and removed', async t => {
    await withLogin(admin, 'quota set --user bob --default-client-id producer_byte_rate=2KB request_percentage=5')
    await withLogin(admin, 'quota remove --user bob --default-client-id request_percentage')
    const expected = { entity: { user: 'bob', 'client-id': null }, limits: { producer_byte_rate: 2048 } }
    t.strictSame(JSON.parse((await withLogin(admin, 'quota list -o json')).out), [expected])
  })

  await t.test('config set does not print a password', async t => {
    const changed = await withLogin(admin, 'config set broker:1 listener.name.sasl_ssl.ssl.key.password=hunter2')
    shows(t, changed, { err: /^$/, out: /ssl.key.password has a new value\n$/ })
  })

  await t.test('a command that uses the wrong security protocol prints a one-line error that says so', async t => {
    t.match((await run({ bootstrap: `localhost:${port}` }, ['cluster'])).err, /^.*speaks TLS; give --config.*\n$/)
    const ofTarget = await run({ bootstrap: `localhost:${port}` }, ['mirror', 'status'])
    t.match(ofTarget.err, /speaks TLS; give --target-config FILE/)
    writeFileSync(alice, readFileSync(admin, 'utf8').replace('SASL_SSL', 'SSL'))
    t.match((await withLogin(alice, 'cluster')).err, /^.*requires authentication with SCRAM-SHA-512.*\n$/)
    const open = await brokerWith(t, {})
    t.match((await withLogin(admin, `cluster -b ${open.broker.bootstrap}`)).err, /^.*without TLS.*\n$/)
  })
})
