// Gives a warning to the application.
import { escapeControls } from '../../protocol/control-characters.ts'
import type { QueueOptions } from './options.ts'

/** Throws what `onWarning` throws. */
export function warn({ onWarning }: Pick<QueueOptions, 'onWarning'>, warning: Error): void {
  if (onWarning === undefined) process.stderr.write(`moldau: ${escapeControls(warning.message)}\n`)
  else onWarning(warning)
}
