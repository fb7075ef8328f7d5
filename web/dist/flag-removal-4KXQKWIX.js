import{v as o}from"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{o as removeFlags};
