// Help texts and setting descriptions have the words that people search for.
import { Command } from 'commander'
import { test } from 'tap'
import { settingsAsText } from '../../broker/config/listing.ts'
import { COMMANDS } from '../../clients/commands/index.ts'

/** For each standard term, a pattern for the words that must not replace it. */
const NONSTANDARD = {
  fsync: '(?<!in |of )sync(s|ed)?',
  'snapshot, truncation': 'cuts?',
  corrupt: 'damaged?',
  fix: 'mend(s|ed)?',
  backup: 'back-ups?',
  takeover: 'take-overs?',
  permissions: 'rights',
  authentication: 'logins?(?! module)|logs? in(?! the)',
  'certificate authority': '(?<!certificate )authority',
  'object store': 'the store',
  'graceful shutdown': '(clean|orderly) stop',
  quarantine: 'sets? aside',
  ISR: 'in-sync sets?',
  'CPU time': 'processor time',
  timeout: 'time limit',
  continue: 'go(es)? on',
  permanently: 'for good',
  'stock kafkajs': 'unchanged kafkajs'
}

/** Skips words that are part of the name of a flag or a setting. */
function nonstandardIn(text: string): string[] {
  return Object.entries(NONSTANDARD).flatMap(([term, pattern]) => {
    const found = text.match(new RegExp(`(?<![\\w.-])(${pattern})(?![.-]?\\w).{0,30}`, 'gi')) ?? []
    return found.map(words => `"${words}": write ${term}`)
  })
}

function helpOf(command: Command): string {
  let text = ''
  command.configureOutput({ writeOut: part => (text += part) }).outputHelp()
  return [text, ...command.commands.map(helpOf)].join(' ').replace(/\s+/g, ' ')
}

test('the list of commands has the usual words for their tasks', async t => {
  const list = COMMANDS.map(each => each.description.toLowerCase()).join(' ')
  for (const word of ['authentication', 'permissions', 'backup', 'migrate', 'reset offsets', 'undelete'])
    t.match(list, word)
})

test('help texts use standard terms', async t => {
  for (const { name, description, load } of COMMANDS) {
    const command = new Command(name).description(description)
    const { define } = await load()
    define(command)
    t.strictSame(nonstandardIn(helpOf(command)), [], name)
  }
})

test('setting descriptions use standard terms', async t => {
  t.strictSame(nonstandardIn(settingsAsText().replace(/\s+/g, ' ')), [])
})

test('the check finds words, but not names', async t => {
  t.strictSame(nonstandardIn('--take-over moldau.log.give.up.damaged in sync, or synced.'), ['"synced.": write fsync'])
})
