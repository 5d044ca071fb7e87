// Profiles: where they are kept, who can read them, and which cluster a command goes to.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { profilesDirectory } from '../../../clients/commands/base/profiles.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'
import { isPrivate } from '../../systems.ts'
import { brokerWith } from './command-process.ts'
import { startOnTerminal } from './terminal.ts'

const runnerIn =
  (cwd: string) =>
  (line: string, env: NodeJS.ProcessEnv = {}) =>
    startMoldau(line.split(' '), { cwd, env: { MOLDAU_PROFILES_DIR: join(cwd, 'profiles'), ...env } }).ended

test("profiles are kept in the system's directory for settings, and nowhere without a home", async t => {
  t.equal(profilesDirectory({ HOME: '/h' }, 'linux'), '/h/.config/moldau/profiles')
  t.equal(profilesDirectory({ HOME: '/h', XDG_CONFIG_HOME: '/x' }, 'linux'), '/x/moldau/profiles')
  t.equal(profilesDirectory({ HOME: '/h', XDG_CONFIG_HOME: 'x' }, 'linux'), '/h/.config/moldau/profiles')
  t.equal(profilesDirectory({ HOME: '/h' }, 'darwin'), '/h/Library/Application Support/moldau/profiles')
  t.equal(profilesDirectory({ HOME: '/h', APPDATA: 'C:\\A' }, 'win32'), 'C:\\A\\moldau\\profiles')
  t.equal(profilesDirectory({ HOME: '/h', MOLDAU_PROFILES_DIR: '/p' }, 'linux'), '/p')
  t.equal(profilesDirectory({}, 'linux'), null)
})

test('a profile is private, works from any directory, and is shown without its secrets', async t => {
  const text = '\ufeffbootstrap.servers=127.0.0.1:1\r\nssl.truststore.location=ca.pem\r\nssl.key.password=s3cret\r\n'
  const directory = temporaryDirectory({ 'client.properties': Buffer.from(text, 'utf16le') })
  const moldau = runnerIn(directory)
  shows(t, await moldau('profile add prod --config client.properties'), { code: 0 })
  const path = join(directory, 'profiles', 'prod.properties')
  t.strictSame([isPrivate(path), isPrivate(join(directory, 'profiles'))], [true, true])
  t.match(readFileSync(path, 'utf8'), 's3cret')
  const [shown, again, outside] = await Promise.all(
    ['show prod -o json', 'add Prod -b h:1', 'add ../x -b h:1'].map(line => moldau(`profile ${line}`))
  )
  t.strictSame(JSON.parse(shown?.out ?? '').properties, {
    'bootstrap.servers': '127.0.0.1:1',
    'ssl.truststore.location': join(directory, 'ca.pem'),
    'ssl.key.password': '(hidden)'
  })
  shows(t, again, { code: 1, err: /the profile prod exists/ })
  shows(t, outside, { code: 2 })
})

test('flags come before variables, and variables before the default profile', longOnly, async t => {
  const [a, b] = await Promise.all([brokerWith(t, { 'in-a': 1 }), brokerWith(t, { 'in-b': 1 })])
  const directory = temporaryDirectory({ 'b.properties': `bootstrap.servers=${b.broker.bootstrap}` })
  const moldau = runnerIn(directory)
  await moldau(`profile add a -b ${a.broker.bootstrap} --use`)
  await moldau(`profile add b -b ${b.broker.bootstrap}`)
  await moldau('profile add tls -b 127.0.0.1:1 --set security.protocol=SSL')
  const topicWith = async (flags: string, env: NodeJS.ProcessEnv = {}): Promise<string> => {
    const { out, err } = await moldau(`topic list ${flags}`.trim(), env)
    return `${/in-./.exec(out)?.[0] ?? ''}${err}`
  }
  t.equal(await topicWith(''), 'in-a')
  t.equal(await topicWith('', { MOLDAU_BOOTSTRAP: b.broker.bootstrap }), 'in-b')
  t.equal(await topicWith('', { MOLDAU_PROFILE: 'b', MOLDAU_BOOTSTRAP: a.broker.bootstrap }), 'in-b')
  t.equal(await topicWith('--profile a', { MOLDAU_PROFILE: 'b' }), 'in-a')
  t.equal(await topicWith(`--profile a -b ${b.broker.bootstrap}`), 'in-b')
  t.equal(await topicWith(`-b ${b.broker.bootstrap}`, { MOLDAU_PROFILE: 'tls' }), 'in-b', 'no setting of the profile')
  t.equal(await topicWith('--config b.properties', { MOLDAU_PROFILE: 'tls' }), 'in-b')
  t.match(
    await topicWith('', { MOLDAU_PROFILE: 'gone' }),
    /^moldau: there is no profile 'gone' \(from MOLDAU_PROFILE\)/
  )
  const { err } = await startOnTerminal(['topic', 'list'], { MOLDAU_PROFILES_DIR: join(directory, 'profiles') }).ended
  t.equal(err, `profile a: ${a.broker.bootstrap} (the default)\n`)
  shows(t, await moldau('profile delete a'), { out: 'deleted the profile a; there is no default profile\n' })
  shows(t, JSON.parse((await moldau('profile list -o json', { MOLDAU_PROFILE: 'b' })).out), [
    { name: 'b', isDefault: false, isInUse: true },
    { name: 'tls', isDefault: false, isInUse: false, protocol: 'SSL' }
  ])
})
