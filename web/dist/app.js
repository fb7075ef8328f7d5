import"./chunk-AJJR4KR3.js";
