// One Ctrl-C can reach a process twice, from the terminal and from the parent process. It must count only once.
import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { onEndSignals } from '../../../broker/runtime/signals.ts'

test('a second signal right after the first is ignored, but a later signal is reported', t => {
  let seconds = 0
  const source = Object.assign(new EventEmitter(), { platform: 'linux' as const, uptime: () => seconds })
  const codes: number[] = []
  onEndSignals(source, ['SIGINT', 'SIGTERM'], code => codes.push(code))
  source.emit('SIGINT')
  seconds = 0.4
  source.emit('SIGINT')
  t.strictSame(codes, [130])
  seconds = 0.6
  source.emit('SIGTERM')
  t.strictSame(codes, [130, 143])
  t.end()
})

test('on Windows, Ctrl-Break and closing the console window ask a process to end; on Unix, SIGHUP does not', t => {
  const codesAfter = (platform: NodeJS.Platform, name: string): number[] => {
    const source = Object.assign(new EventEmitter(), { platform, uptime: () => 0 })
    const codes: number[] = []
    onEndSignals(source, ['SIGINT', 'SIGTERM'], code => codes.push(code))
    source.emit(name)
    return codes
  }
  t.strictSame(codesAfter('win32', 'SIGBREAK'), [149])
  t.strictSame(codesAfter('win32', 'SIGHUP'), [129])
  t.strictSame(codesAfter('linux', 'SIGHUP'), [])
  t.end()
})
