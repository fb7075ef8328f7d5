import"./chunk-OPT77KWD.js";
