import{t as o}from"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{o as removeFlags};
