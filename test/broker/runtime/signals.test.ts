// One Ctrl-C can reach a process twice, from the terminal and from the parent process. It must count only once.
import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { onEndSignals } from '../../../broker/runtime/signals.ts'

test('a second signal right after the first is ignored, but a later signal is reported', t => {
  let seconds = 0
  const source = Object.assign(new EventEmitter(), { uptime: () => seconds })
  const codes: number[] = []
  onEndSignals(source, ['SIGINT', 'SIGTERM'], code => codes.push(code))
  source.emit('SIGINT')
  seconds = 0.4
  source.emit('SIGINT')
  t.same(codes, [130])
  seconds = 0.6
  source.emit('SIGTERM')
  t.same(codes, [130, 143])
  t.end()
})
