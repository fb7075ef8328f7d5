import{t as o}from"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{o as removeFlags};
