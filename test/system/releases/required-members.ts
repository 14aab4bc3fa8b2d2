/**
 * Finds the members that each exported type requires. A program may build a value of any such type by hand, such as a
 * configuration or the fake of a client, so a new required member keeps it from compiling.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

/** By entry point and type, such as "index.NodeConfig". */
type RequiredMembers = Record<string, string[]>;

const FILE = join(import.meta.dir, "required-members.json");

/** The project's own compiler is a native program. The one that API Extractor brings has the type checker as a library. */
const ts = createRequire(import.meta.resolve("@microsoft/api-extractor"))("typescript");

export function requiredMembersIn(root: string): RequiredMembers {
  const entries = readdirSync(join(root, "lib")).flatMap((name) => /^(?!library)(\w+)\.d\.cts$/.exec(name)?.[1] ?? []);
  const pathOf = (entry: string): string => join(root, "lib", `${entry}.d.cts`);
  const options = { strict: true, module: ts.ModuleKind.Preserve, lib: ["lib.esnext.d.ts"], types: [] };
  const program = ts.createProgram(entries.map(pathOf), options);
  const checker = program.getTypeChecker();
  const found: RequiredMembers = {};
  for (const entry of entries.toSorted())
    for (const alias of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(pathOf(entry))))) {
      const symbol = checker.getAliasedSymbol(alias);
      if (!(symbol.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias))) continue;
      const type = checker.getDeclaredTypeOfSymbol(symbol);
      const names = new Set<string>();
      for (const variant of type.isUnion() ? type.types : [type])
        for (const member of checker.getPropertiesOfType(variant)) {
          const file = member.declarations?.[0]?.getSourceFile();
          const isBuiltIn = file !== undefined && program.isSourceFileDefaultLibrary(file);
          if (!isBuiltIn && !(member.flags & ts.SymbolFlags.Optional)) names.add(checker.symbolToString(member));
        }
      found[`${entry}.${alias.name}`] = [...names].toSorted();
    }
  return found;
}

/** Each type as the first release since 0.3.0 had it. */
export function releasedTypes(): RequiredMembers {
  return JSON.parse(readFileSync(FILE, "utf8"));
}

export function addReleasedTypes(root: string): void {
  writeFileSync(FILE, `${JSON.stringify({ ...requiredMembersIn(root), ...releasedTypes() }, null, 2)}\n`);
}
