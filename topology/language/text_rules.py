"""The validation rules for the YAML text of a topology, which apply before the model is checked."""

from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.diagnostics.rules import ValidationRule

NOT_UTF8 = ValidationRule("T001", Text("A topology is UTF-8 text.", "拓扑文件是 UTF-8 文本。"))
INVISIBLE_CHARACTER = ValidationRule(
    "T002",
    Text(
        "A topology has no invisible characters, which could hide its real content.",
        "拓扑文件不得含有不可见字符，以免掩盖其真实内容。",
    ),
)
SYNTAX = ValidationRule("T003", Text("The file must be YAML.", "文件必须是 YAML。"))
EMPTY = ValidationRule("T004", Text("A topology file must not be empty.", "拓扑文件不得为空。"))
MULTIPLE_DOCUMENTS = ValidationRule(
    "T005", Text("A file must contain only one YAML document.", "一个文件只含一份文档。")
)
NOT_MAPPING = ValidationRule(
    "T006", Text("The top level of a topology must be a mapping of sections.", "拓扑文件的顶层是各部分的映射。")
)
TOO_DEEP = ValidationRule(
    "T007", Text("Nesting depth is limited, to protect against malicious files.", "嵌套层数有限，以防恶意文件。")
)
TOO_MANY = ValidationRule(
    "T008",
    Text(
        "The number of values is limited, counted with aliases expanded.",
        "值的数量有限，别名重复的部分也计入。",
    ),
)
TAG = ValidationRule(
    "T009",
    Text(
        "YAML tags could construct objects; a topology contains only plain data.",
        "标签可构造对象；拓扑文件只含普通数据。",
    ),
)
TAG_VALUE = ValidationRule("T010", Text("A value must match its YAML tag.", "值必须与其标签相符。"))
MERGE = ValidationRule(
    "T011",
    Text(
        "Merge keys (<<) hide where a value comes from and are not part of YAML 1.2.",
        "合并键（<<）掩盖值的来源，也不属于 YAML 1.2。",
    ),
)
DUPLICATE = ValidationRule(
    "T012",
    Text(
        "Keys must be unique: YAML parsers silently drop one of two duplicates.",
        "同一个键只写一次：否则其中一个会被静默丢弃。",
    ),
)
KEY = ValidationRule("T013", Text("Keys must be strings.", "键必须是字符串。"))
AMBIGUOUS_SCALAR = ValidationRule(
    "T014",
    Text(
        "Unquoted values such as no, 1:30 or 0777 are interpreted differently by different YAML parsers. Where a key "
        "takes only text, they are read as written.",
        "no、1:30、0777 之类的写法在不同的 YAML 解析器中含义不同。只接受文本的键按原样读取。",
    ),
)
TEMPLATE_BRACES = ValidationRule(
    "T015",
    Text(
        "Text that looks like a Jinja template could be evaluated later; only titles and a container's environment "
        "may contain it.",
        "形似模板的文本可能在后续环节被执行；只有标题和容器的环境变量可以包含。",
    ),
)
RECURSIVE = ValidationRule("T016", Text("A value cannot contain itself.", "值不能包含自身。"))
ANCHOR = ValidationRule(
    "T017",
    Text("An alias must refer to an anchor defined earlier in the same file.", "别名只能引用同一文件中先前的锚点。"),
)
NUMBER = ValidationRule("T018", Text("A number has at most 18 characters.", "数字最多 18 个字符。"))
FRAGMENT = ValidationRule(
    "T019",
    Text(
        "A file that is part of a topology must be read with its whole folder.",
        "拓扑的一部分须与其所在文件夹一起读取。",
    ),
)
MULTIPLE_CLOUDS = ValidationRule("T020", Text("A folder must contain only one cloud.", "一个文件夹只含一个云。"))
SYMLINKED_FOLDER = ValidationRule(
    "T021",
    Text(
        "Symbolic links to folders are not followed, so their content is not part of the cloud.",
        "指向文件夹的链接不会被读取，其内容不属于该云。",
    ),
    Severity.WARNING,
)
BAD_APPROVER = ValidationRule(
    "T022",
    Text(
        "`ssh-keygen` accepts every line of the approvers file, so that its people can approve when they are needed.",
        "批准人文件的每一行均须被 `ssh-keygen` 接受，以保证所列人员在需要时能够批准。",
    ),
)

TEXT_RULES = (
    NOT_UTF8,
    INVISIBLE_CHARACTER,
    SYNTAX,
    EMPTY,
    MULTIPLE_DOCUMENTS,
    NOT_MAPPING,
    TOO_DEEP,
    TOO_MANY,
    TAG,
    TAG_VALUE,
    MERGE,
    DUPLICATE,
    KEY,
    AMBIGUOUS_SCALAR,
    TEMPLATE_BRACES,
    RECURSIVE,
    ANCHOR,
    NUMBER,
    FRAGMENT,
    MULTIPLE_CLOUDS,
    SYMLINKED_FOLDER,
    BAD_APPROVER,
)
