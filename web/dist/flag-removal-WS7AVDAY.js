import{t as o}from"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{o as removeFlags};
