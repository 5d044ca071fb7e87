// The dialog that checks a schema against a subject, and registers it.
import { useEffect, useRef, useState } from 'preact/hooks'
import { pathOf } from '../../contract/paths.ts'
import type { Registered, SchemaDraft, SchemaVerdict, SchemaVersion } from '../../contract/schemas.ts'
import { Choice, TextField } from '../components/forms.tsx'
import { Dialog, Field, inputOf, Problem, Terminal, useAction } from '../components/ui.tsx'
import { get, request } from '../state/api.ts'
import { goTo, linkTo } from '../state/router.ts'
import { commandLine } from '../text/terminal.ts'
import { Verdict } from './verdict.tsx'
import { TYPE_NAMES } from './words.ts'

const TYPE_OPTIONS = { '': 'Detect from the text', ...TYPE_NAMES }
const FILE_NAMES: Readonly<Record<string, string>> = {
  AVRO: 'schema.avsc',
  JSON: 'schema.json',
  PROTOBUF: 'schema.proto'
}

interface Typed {
  readonly subject: string
  readonly type: string
  readonly schema: string
  readonly references: string
}

interface RegisterProps {
  readonly subject: string
  /** If true, the dialog begins with the latest version of the subject. */
  readonly isExisting?: boolean
  /** If false, the dialog only checks. */
  readonly mayRegister: boolean
  readonly bootstrap: string
  readonly onRegistered?: () => void
}

function titleOf({ mayRegister, isExisting }: RegisterProps): string {
  if (!mayRegister) return 'Check a schema'
  return isExisting ? 'Register a new version' : 'Register a schema'
}

export function RegisterButton(props: RegisterProps) {
  const { subject, isExisting } = props
  const [start, setStart] = useState<Typed | null>(null)
  const { error, run } = useAction()
  const open = async (): Promise<void> => {
    if (!isExisting) return setStart({ subject, type: '', schema: '', references: '' })
    const { type, text, references } = await get<SchemaVersion>(pathOf('subject', subject, '/versions/latest'))
    const lines = references.map(each => `${each.name}=${each.subject}:${each.version}`)
    setStart({ subject, type, schema: text, references: lines.join('\n') })
  }
  return (
    <>
      {error !== null && <Problem text={error} />}
      <button onClick={() => run(open)}>{titleOf(props)}</button>
      {start !== null && <RegisterDialog {...props} start={start} onClose={() => setStart(null)} />}
    </>
  )
}

function RegisterDialog(props: RegisterProps & { start: Typed; onClose: () => void }) {
  const { mayRegister, bootstrap, onRegistered, onClose } = props
  const [typed, setTyped] = useState(props.start)
  const [checked, setChecked] = useState<{ typed: Typed; verdict: SchemaVerdict } | null>(null)
  const { isBusy, error, run } = useAction()
  const result = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (checked !== null || error !== null) result.current?.scrollIntoView()
  }, [checked, error])
  const subject = typed.subject.trim()
  const send = async (registers: boolean): Promise<void> => {
    setChecked(null)
    const draft = draftOf(typed)
    const verdict = await request<SchemaVerdict>('POST', pathOf('subject', subject, '/check'), draft)
    if (!registers || !verdict.isCompatible || verdict.registeredAs !== null) return setChecked({ typed, verdict })
    const { version } = await request<Registered>('POST', pathOf('subject', subject, '/versions'), draft)
    onClose()
    onRegistered?.()
    goTo(linkTo(['schemas', subject], { version: String(version) }))
  }
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    if (!isBusy) void run(() => send(event.submitter?.getAttribute('name') === 'register'))
  }
  const words = ['schema', mayRegister ? 'register' : 'check', subject || 'SUBJECT', FILE_NAMES[typed.type] ?? 'FILE']
  return (
    <Dialog title={titleOf(props)} isBusy={isBusy} onClose={onClose}>
      <form class="plan" onSubmit={submit}>
        <DraftFields typed={typed} set={changes => setTyped(before => ({ ...before, ...changes }))} />
        <div ref={result}>
          {error !== null && <Problem text={error} />}
          {checked?.typed === typed && <Verdict verdict={checked.verdict} />}
        </div>
        <Terminal command={commandLine(bootstrap, words, { '--reference': linesOf(typed.references) })} />
        <footer>
          <button class={mayRegister ? '' : 'main'} aria-disabled={isBusy}>
            Check
          </button>
          {mayRegister && (
            <button class="main" name="register" aria-disabled={isBusy}>
              Register
            </button>
          )}
        </footer>
      </form>
    </Dialog>
  )
}

function DraftFields({ typed, set }: { typed: Typed; set: (changes: Partial<Typed>) => void }) {
  const load = async (event: Event): Promise<void> => {
    const file = (event.currentTarget as HTMLInputElement).files?.[0]
    if (file !== undefined) set({ schema: await file.text() })
  }
  return (
    <>
      <div class="fields">
        <TextField
          label="Subject"
          hint="For the values of a topic: TOPIC-value"
          required
          autofocus
          value={typed.subject}
          set={subject => set({ subject })}
        />
        <Choice label="Type" value={typed.type} set={type => set({ type })} options={TYPE_OPTIONS} />
      </div>
      <Field label="Schema">
        <textarea
          rows={12}
          required
          spellcheck={false}
          value={typed.schema}
          onInput={inputOf(schema => set({ schema }))}
        />
      </Field>
      <div class="fields">
        <Field label="Or load a file">
          <input type="file" accept=".avsc,.json,.proto" onChange={load} />
        </Field>
        <Field
          label="References"
          hint="One on each line: name=SUBJECT:VERSION. Empty: the subjects that are named like its imports"
        >
          <textarea
            rows={2}
            spellcheck={false}
            value={typed.references}
            onInput={inputOf(references => set({ references }))}
          />
        </Field>
      </div>
    </>
  )
}

const linesOf = (text: string): string[] =>
  text
    .split('\n')
    .map(each => each.trim())
    .filter(each => each !== '')

function draftOf({ type, schema, references }: Typed): SchemaDraft {
  return {
    schema,
    ...(type !== '' && { type: type as SchemaVersion['type'] }),
    references: linesOf(references).map(line => {
      const [, name = line, subject = name, version] = /^(.+?)(?:\s*=\s*(.+?))?(?::(\d+)|:latest)?$/.exec(line) ?? []
      return { name, subject, ...(version !== undefined && { version: Number(version) }) }
    })
  }
}
