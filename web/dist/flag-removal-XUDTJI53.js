import{t as o}from"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{o as removeFlags};
