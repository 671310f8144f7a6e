/** Rewords what the leader says about a closed route. */
export function withPlainClosure(text: string): string {
  return text.replace(
    /is closed, and answers 503: there is no (secret|policy) (\S+): create it with /,
    'answers 503 to all requests, because the $1 "$2" does not exist; to create the $1, run ',
  );
}
