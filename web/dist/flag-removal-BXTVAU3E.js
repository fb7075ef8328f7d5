import{t as o}from"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{o as removeFlags};
