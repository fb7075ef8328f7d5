import"./chunk-I32JROUX.js";
