import"./chunk-DSHKU6QG.js";
