import"./chunk-W2OABLTJ.js";
