/** The words that people try as a subcommand for a list. A command that takes a new name in that place warns of them. */
export const LIST_WORDS: readonly string[] = ["ls", "list", "status", "show", "info"];
