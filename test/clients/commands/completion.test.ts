// Completion of topics, groups and profiles. The scripts call `moldau`, which is a small script in the PATH here.
import { spawnSync } from 'node:child_process'
import { chmodSync, existsSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { delimiter, join } from 'node:path'
import { Command } from 'commander'
import { test } from 'tap'
import { namesFor } from '../../../clients/commands/arguments/names.ts'
import { addCommands } from '../../../clients/commands/index.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'
import { outputOf } from '../../harness/processes.ts'
import { missingTool } from '../../missing-tools.ts'
import { needsUnix } from '../../systems.ts'
import { brokerWith, run } from './command-process.ts'

const GROUP = 'a $(touch ran)'

test('the names come from the cluster that the typed flags name', async t => {
  const { broker } = await brokerWith(t, { orders: 1, offers: 1, payments: 1 })
  await run(broker, ['consume', 'orders', '--exit', '-g', GROUP])
  const program = new Command('moldau')
  await addCommands(program, program.command('config'), 'completion')
  // bash splits the address at its colon.
  const names = (...words: string[]) => namesFor(program, ['-b', ...broker.bootstrap.split(/(:)/), ...words])
  t.strictSame(await names('consume', 'o'), ['offers', 'orders'])
  t.strictSame(await names('topic', 'delete', 'orders', ''), ['offers', 'orders', 'payments'])
  t.strictSame(await names('replay', 'orders', '--into', 'p'), ['payments'])
  t.strictSame(await names('consume', 'orders', '-g', ''), [GROUP])
  t.strictSame(await names('group', 'describe', "'a "), [GROUP])
  t.strictSame(await names('group', 'seek', 'g', '--topic', '=', 'p'), ['payments'])
  t.strictSame(await names('config', 'get', 'topic:p'), ['topic:payments'])
  t.strictSame(await names('consume', 'orders', '-n', ''), [])
  t.strictSame(await names('topic', 'create', 'o'), [])
})

test('completion ends without a word if the broker refuses, or never answers', async t => {
  const silent = createServer(socket => socket.on('error', () => {}).resume())
  await listen(silent)
  t.teardown(() => void silent.close())
  const ask = (port: number) =>
    run({ bootstrap: `127.0.0.1:${port}` }, ['completion', 'bash', '--names'], 'consume\n\n')
  const nothing = { code: 0, out: '', err: '' }
  t.strictSame(await Promise.all([ask(1), ask((silent.address() as AddressInfo).port)]), [nothing, nothing])
})

const CALLS = {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: this is the syntax of the shell.
  bash: 'COMP_WORDS=(moldau -b h group describe a); COMP_CWORD=5; _moldau; eval "printf %s ${COMPREPLY[0]}"',
  zsh: 'compadd() { printf %s "$2" }; words=(moldau -b h group describe a); CURRENT=6; _moldau'
}

for (const [shell, call] of Object.entries(CALLS)) {
  const skip = needsUnix(shell).skip || (spawnSync(shell, ['--version']).status !== 0 && missingTool(shell))
  test(`${shell} passes the typed words on, and offers a name without running it`, { skip }, async t => {
    const { out } = await run({ bootstrap: '127.0.0.1:1' }, ['completion', shell])
    const cwd = temporaryDirectory({
      moldau: `#!/bin/sh\n[ "$(cat | xargs)" = "-b h group describe a" ] && echo '${GROUP}'\n`
    })
    chmodSync(join(cwd, 'moldau'), 0o755)
    const env = { PATH: `${cwd}${delimiter}${process.env.PATH}`, HOME: cwd }
    const stdout = await outputOf([shell, '-fc', `compdef() { :; }\n${out}\n${call}`], { cwd, env })
    t.strictSame([stdout, existsSync(join(cwd, 'ran'))], [GROUP, false])
  })
}
