executable('schema_tool', 'schema_tool.c', dependencies: sch_dep)
