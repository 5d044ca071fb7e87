// The dialog that saves the results of a search as a file.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { RecordView } from '../../contract/contract.ts'
import { Choice } from '../components/forms.tsx'
import { Dialog, Problem, Terminal, useAction } from '../components/ui.tsx'
import { bytes, plural } from '../text/format.ts'
import { ExportFile, FILE_BYTES_MAX } from './export-file.ts'
import { NoteList } from './filter-notices.tsx'
import { exportCommandFor, type RecordsProps } from './question.ts'

const FORMATS = { jsonl: 'JSON lines', csv: 'CSV' }
const HINTS: Readonly<Record<string, string>> = {
  jsonl: 'Every byte of keys, values and headers. moldau produce --json reads this file.',
  csv: 'For spreadsheets, with the columns of the list.'
}
const NAMED_MAX = 10

type Props = RecordsProps & { readonly records: readonly RecordView[] }

export function DownloadButton(props: Props) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button class="small" onClick={() => setOpen(true)}>
        Download
      </button>
      {isOpen && <DownloadDialog {...props} onClose={() => setOpen(false)} />}
    </>
  )
}

function useDownload() {
  const [progress, setProgress] = useState<{ file: ExportFile } | null>(null)
  const aborter = useRef(new AbortController())
  const { isBusy, error, run } = useAction()
  const stop = (): void => aborter.current.abort()
  useEffect(() => stop, [])
  const collect = async (file: ExportFile): Promise<void> => {
    aborter.current = new AbortController()
    const { signal } = aborter.current
    try {
      while (!file.isAtEnd && file.bytes < FILE_BYTES_MAX) {
        setProgress({ file })
        await file.readPart(signal)
      }
      if (file.isAtEnd) file.save()
    } catch (failure) {
      if (!signal.aborted) throw failure
    }
  }
  return { file: progress?.file, isBusy, error, stop, start: (file: ExportFile) => run(() => collect(file)) }
}

function DownloadDialog({ topic, bootstrap, question, records, onClose }: Props & { onClose: () => void }) {
  const [format, setFormat] = useState(question.columns === '' ? 'jsonl' : 'csv')
  const [extent, setExtent] = useState('all')
  const { file, isBusy, error, start, stop } = useDownload()
  const submit = (event: Event): void => {
    event.preventDefault()
    if (isBusy) stop()
    else void start(new ExportFile(topic, question, format, extent === 'all' ? undefined : records))
  }
  const extents = { all: 'All that this search finds', listed: `The ${plural(records.length, 'record')} in the list` }
  const command = format === 'jsonl' && extent === 'all' ? exportCommandFor(topic, bootstrap, question) : null
  return (
    <Dialog title={`Download records of ${topic}`} onClose={onClose}>
      <form onSubmit={submit}>
        <Choice
          label="Records"
          hint="By partition, the oldest first."
          value={extent}
          set={setExtent}
          options={extents}
        />
        <Choice label="Format" hint={HINTS[format]} value={format} set={setFormat} options={FORMATS} />
        {error !== null && <Problem text={error} />}
        {file && <Outcome file={file} isBusy={isBusy} />}
        {command !== null && <Terminal command={command} />}
        <footer>
          {file && !isBusy && !file.isAtEnd && file.records > 0 && (
            <button type="button" onClick={() => file.save()}>
              Save what was read
            </button>
          )}
          <button class="main">{isBusy ? 'Stop' : 'Save the file'}</button>
        </footer>
      </form>
    </Dialog>
  )
}

function Outcome({ file, isBusy }: { file: ExportFile; isBusy: boolean }) {
  const { tooLarge, deleted, withoutLeader } = file
  const amount = `${plural(file.records, 'record')}, ${bytes(file.bytes)}`
  if (isBusy)
    return (
      <p class="notice" role="status">
        Reading: {amount}
      </p>
    )
  return (
    <>
      <p class={file.isAtEnd ? 'notice ok' : 'notice warning'} role="status">
        {file.isAtEnd ? `Saved ${file.name}: ${amount}.` : `Stopped after ${amount}.`}
        {!file.isAtEnd &&
          file.bytes >= FILE_BYTES_MAX &&
          ' Use moldau consume for a larger file, or narrow the search.'}
      </p>
      {tooLarge.length > 0 && (
        <p class="notice warning">
          The file lacks {plural(tooLarge.length, 'record')} above 2 MB as text:{' '}
          {tooLarge.slice(0, NAMED_MAX).join(', ')}. Use moldau consume, or open such a record and save its value.
        </p>
      )}
      {deleted.length > 0 && (
        <p class="notice warning">
          The file lacks records that were deleted meanwhile: {deleted.slice(0, NAMED_MAX).join(', ')}.
        </p>
      )}
      <NoteList texts={file.warnings} />
      {withoutLeader.size > 0 && (
        <p class="notice warning">
          The file lacks records of {plural(withoutLeader.size, 'partition')} without a leader:{' '}
          {[...withoutLeader].slice(0, NAMED_MAX).join(', ')}.
        </p>
      )}
    </>
  )
}
